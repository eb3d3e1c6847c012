return require 'tenant' { label = 'in_steps_3', version = 11, here = 'even', step = 2 }
