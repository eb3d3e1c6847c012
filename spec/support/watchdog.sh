# shellcheck shell=bash
# spec/support/watchdog.sh: measures, for suite.sh, how long a job has run or slept since it last reported progress.
#
# Time spent waiting for a core or a disk does not count, so a busy machine makes no job look hung.
# Times are in hundredths of a second, as in /proc.
declare -A stalled=() last_cpu=() last_size=() # by progress file

# Prints a process and its descendants. A process group would miss those that a spec runs under `timeout`.
family() { # family PID
  local child children
  echo "$1"
  children=$(cat /proc/"$1"/task/*/children 2> /dev/null)
  for child in $children; do family "$child"; done
}

# Prints the CPU time of a family, including members that have exited, and the number of its threads that run or wait for a core or a disk.
activity() { # activity PID
  local pid stat file cpu=0 runnable=0 state user system children_user children_system
  for pid in $(family "$1"); do
    read -r stat < "/proc/$pid/stat" || continue
    read -r _ _ _ _ _ _ _ _ _ _ _ user system children_user children_system _ <<< "${stat##*) }"
    cpu=$((cpu + user + system + children_user + children_system))
    for file in /proc/"$pid"/task/*/stat; do
      read -r stat < "$file" || continue
      read -r state _ <<< "${stat##*) }"
      [[ $state != [RD] ]] || runnable=$((runnable + 1))
    done
  done 2> /dev/null # a process may exit at any moment
  echo "$cpu $runnable"
}

begin_watch() { # begin_watch PROGRESS_FILE
  echo 'since its start' > "$1"
  last_size[$1]=0
  last_cpu[$1]=0
}

# Call this once in each interval. A job that sleeps is charged the whole interval, and any other the CPU time that it received.
is_hung() { # is_hung PID PROGRESS_FILE INTERVAL LIMIT
  local pid=$1 file=$2 interval=$3 limit=$4 cpu runnable size charge
  read -r cpu runnable <<< "$(activity "$pid")"
  size=$(stat -c %s "$file")
  charge=$((cpu - ${last_cpu[$file]}))
  if ((runnable == 0 || charge > interval)); then charge=$interval; fi
  if [ "$size" != "${last_size[$file]}" ]; then
    stalled[$file]=0
  elif ((charge > 0)); then # the sum falls when a process leaves the family
    stalled[$file]=$((${stalled[$file]} + charge))
  fi
  last_cpu[$file]=$cpu
  last_size[$file]=$size
  [ "${stalled[$file]}" -ge "$limit" ]
}
