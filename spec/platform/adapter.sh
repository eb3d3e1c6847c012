#!/bin/bash
# Applies the upgrade steps of lua/help/changelog.md to the specs and examples of 0.11.0, for last_release.sh.
#
#   adapter.sh    in a tree with those specs: updates their code, and makes build/adapted, whose `tidelock` is a copy of this file
#   tidelock ...  takes the steps of a command line, and then becomes the real binary

# Takes those steps of "Update your code" that need no judgement. Most of that code stands in strings, so quotes need care.
update_code() {
  git ls-files -z spec/cli spec/live spec/lua 'spec/support/*.lua' examples | xargs -0 perl -0777 -pi -e "$(cat << 'END'
    s/\bTIDELOCK_KEY\b/TIDELOCK_CLUSTER_KEY/g;
    s/\bclang(\+\+)? /clang$1-22 /g;
    s/\bedition = 1,//g;
    s/:(pairs|len|clear)\(nil\b/:$1(ctx.all/g;
    s/:(by|count)\(['"]\w+['"]\K(, nil\b|(?=\)))/, ctx.all/g;
    s/\b(db\.\w+|db\[\w+\]|rows):clear\(\K\)/ctx.all)/g;
    s/\b(db\.\w+|rows|items):(list|sum|page) ?\(?\{\K(?!.*\bkeys =)/ keys = ctx.all,/g;
    s/\bevery = ([1-9]\d*)\b/every = $1 .. string.char(109, 115)/g; # "ms"
    s/^ *\K(?=flow\.tasks?[ (])/local _ = /gm;
    s/\b(row|args) = '\K[^'\n]*/$& =~ s{(?<![\w:\]|])(\w+)=(?=[a-z])}{$1:text=}gr/ge;
    s/\bfunction (\w+)\.migrate\(/$1.migrate = {}; ($1.version > 1 and $1.migrate or {})[$1.version] = function(/g;
    # A migrate belongs to the last version that stands before it.
    s/\bmigrate = (?=function)(\b(?:function|if|do)\b(?:(?1)|(?!\b(?:function|if|do|end)\b).)*+end\b)/
      my ($step, $before) = ($1, $`); "migrate = { [" . ($before =~ m{.*\bversion = (\d+)}s ? $1 : 2) . "] = $step }"/gse;
    # A map without a schema declares the fields that its indexes name.
    s/\{ (?=index = |unique = )((?:[^{}]++|\{(?1)\})*+)\}/
      my $map = $1; my %fields = map { ("[$_:any]" => 1) } grep { $_ ne 'key' } $map =~ m{'(\w+)(?:\[\])?'}g;
      %fields && $map !~ m{\brow =} ? "{ row = '@{[sort keys %fields]} ...', $map}" : "{ $map}"/ge;
    # These steps are for single places, on which many cases depend.
    s/ttl and \{ expires = ctx\.now \+ ttl \}\K\)/ or [=[no_expiry]=])/g;
    s/:put\(.*(revision = revision|state = 'paying') \}\K\)/, 'no_expiry')/g;
    s/ended:pairs \{ name\K \}/, ctx.all }/;
    s/doc:json \Kname:any=1/name:int=1/;
    s/brief = \{ timeout = \K200\b/'200ms'/;
    s/\b(deploy |work\(\d+, )"\K[^"\n]*/$& =~ s{\b(backoff|timeout) = \K([1-9]\d*)\b}{'$2ms'}gr/ge;
    s/\btoken=token, (ca=ca, .*\*\*pin)\)/$1, **({'token': token} if token else {}))/;
    s/connect\(addresses, \{ \Ktoken,/...token && { token },/;
    s/new TaskError\(.*, \Kinput\.fail\)/(({ code, ...rest }) => rest)(input.fail))/;
    s/task\.fail\(.*, \Kinput\.fail\)/{ definite = input.fail.definite, retry = input.fail.retry, data = input.fail.data })/;
    # These are no upgrade steps: the specs find free ports with an internal function, and some copy or inspect the binary.
    s/require 'cli.dev_project'.random_ports\(3\)\[1\]/20000 + 10 * (require 'tidelock.sys'.free_port() % 1000)/;
    s/'(cp|ln|nm|ldd|readelf) .*?\K\b(P\.)?BIN\b/'build\/release\/tidelock'/g;
END
  )"
}

if [ "${0##*/}" != tidelock ]; then
  set -e
  update_code
  # The steps for test.policy need judgement. Without them, one of these specs would simulate two days.
  git diff --name-only HEAD 'examples/spec/policy_*' | xargs -r git checkout --quiet HEAD --
  rm -rf build/adapted && mkdir -p build/adapted
  ln -sf "$PWD/build/release/libcore.so" build/adapted
  sed "s|^real=|&$PWD/|" "$0" > build/adapted/tidelock
  chmod +x build/adapted/tidelock
  exit
fi

real=build/release/tidelock
command=${1:-} given=" ${*//=/ } " words=()
has() { local name; for name; do [[ $given != *" $name "* ]] || return 0; done; return 1; }
value_of() { local rest=${given#* "$1" }; echo "${rest%% *}"; }
has --help -h && exec "$real" "$@"
while [ $# != 0 ]; do
  case "$command $1 ${2:-}" in
    'deploy --keep-rows '* | 'deploy --strict '* | 'deploy --fail-on-warning '* | 'dev --yes '*) ;;
    'start --runtime '[1-8] | 'dev --runtime '?) shift ;;
    *) words+=("$1") ;;
  esac
  shift
done

case $command in
  start)
    config=$(value_of --config)
    [ -f "$config" ] && given+=$(sed -nE "s/.*\b(data|cluster|key|tls_ca) *= *['\"]([^'\"]*).*/--\1 \2 /p" "$config" | tr -d '\n')
    has --insecure --trust-local || { has --key --tls-ca --tls_ca && ! has --allow-plain; } || words+=(--trust-local)
    has --machine && words+=(--accept check@1)
    # This file has the effect of `tidelock init`, without a second process that would race with the spec.
    data=$(value_of --data)
    if has --cluster && has --data && ! has --cluster-id && [ ! -e "$data/identity" ] && [ ! -e "$data/restored" ]; then
      { /bin/mkdir -m 750 "$data"; : > "$data/founder"; } 2> /dev/null
    fi ;;
  deploy)
    # Passes what used to be a warning, as a dry run names it. The removed options asked for the refusals that are now the default.
    has --shadow || report=$("$real" "${words[@]}" --dry-run < /dev/null 2>&1)
    for option in $(grep -oE -- '--(accept \w+@[0-9]+|drop \w+)' <<< "${report:-}" | tr ' ' =); do
      case $option in
        --drop=*) has --keep-rows || words+=("$option") ;;
        --accept=*) has --fail-on-warning || words+=("$option") ;;
      esac
    done
    has --shadow --strict || words+=(--accept=misfits@{1..9}) ;;
  import) has --through --missing || words+=(--replace --drop-expiry --last-wins) ;;
  export) has --at --from && words+=(--unmigrated) ;;
  restore | recover) has --drop-tokens || words+=(--keep-tokens); words+=(--keep-ids) ;;
  dev)
    # Other specs run dev at the same time. A project keeps its ports.
    has --data && project=$PWD/$(value_of --data)
    has --port || words+=(--port $((10000 + $(cksum <<< "${project:-$$}" | cut -d' ' -f1) % 1000 * 10)))
    words+=(--accept=check@{1..9}) ;;
esac
exec "$real" "${words[@]}"
