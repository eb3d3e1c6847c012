-- spec/support/crashing.lua: builds spec/support/crashing_math.c in the directory of `p`. -> a command that runs tidelock with it
return function(p)
  assert(p.sh(('cc -std=gnu11 -shared -fPIC -o %s spec/support/crashing_math.c'):format(p:path 'crashing.so')) == 0)
  return ('prlimit --core=0 env LD_PRELOAD=%s %s'):format(p:path 'crashing.so', p.BIN)
end
