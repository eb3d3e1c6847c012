#!/bin/sh
# base/embed.sh: prints the assembly source of the table of files in base/embed.h.
#
#   embed.sh elf|macho 'FOLDER...' FILE...      a file's name in the table lacks the first of the folders that it lies in
set -eu
format=$1 folders=$2
shift 2

# Apple's assembler has other sections, and prefixes C's names.
if [ "$format" = macho ]; then constants=.const table=.const_data symbol=_embed_files last=
else
  constants='.section .rodata' table='.section .data.rel.ro,"aw"' symbol=embed_files last='.section .note.GNU-stack,"",%progbits'
fi

# The names lie together, so that a lookup reads no page of the contents.
echo "$constants"
i=0
for name; do
  for folder in $folders; do
    case $name in "$folder"/*) name=${name#"$folder"/}; break ;; esac
  done
  echo "p$i: .asciz \"$name\""
  i=$((i + 1))
done
i=0
for file; do
  printf '%s\n' "d$i: .incbin \"$file\"" "e$i: .byte 0"
  i=$((i + 1))
done

printf '%s\n' "$table" '.balign 8' ".globl $symbol" "$symbol:"
i=0
for file; do
  echo ".quad p$i, d$i, e$i - d$i"
  i=$((i + 1))
done
printf '%s\n' '.quad 0, 0, 0' ".globl ${symbol}_count" '.balign 8' "${symbol}_count: .quad $#"

# The checksum makes this text differ when a file does, because ccache may not look at what .incbin reads.
echo ".set .Lchecksum, $(cat "$@" | cksum | cut -d' ' -f1)"
echo "$last"
