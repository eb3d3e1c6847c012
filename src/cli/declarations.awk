# cli/declarations.awk: reads what `cc -E` makes of headers, and writes what those of this project declare, for LuaJIT's
# ffi.cdef: one declaration a line.
/^# / { ours = $3 ~ /^"(src|(\.\/)?spec)\//; next }
!ours || !NF { next }
{
    text = text " " $0
    depth += gsub(/{/, "{") - gsub(/}/, "}")
    if (depth > 0 || $0 !~ /[;}]$/) next
    # The FFI cannot parse attributes. Others than these stay and fail, because they might change a layout.
    gsub(/\[\[(nodiscard|noreturn)(, gnu::cold)?\]\] */, "", text)
    if (text ~ /^ *(static inline |static_assert|_Static_assert)/) text = ""
    if (text ~ /^ *inline /) sub(/ *{.*/, ";", text) # the library has it, too
    gsub(/_Atomic |^ *inline /, "", text)
    gsub(/ +/, " ", text)
    if (text != "") print text
    text = ""
}
