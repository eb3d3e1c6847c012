return require 'tenant' { label = 'in_steps_2', version = 7, here = 'even', step = 2 }
