-- spec/support/crashing.lua: builds spec/support/crashing_math.c in the directory of `p`. -> a command that runs tidelock with it
local compiler = require 'spec.support.compiler'

return function(p)
  compiler.library(p:path 'crashing.so', 'spec/support/crashing_math.c')
  return ('prlimit --core=0 env LD_PRELOAD=%s %s'):format(p:path 'crashing.so', p.BIN)
end
