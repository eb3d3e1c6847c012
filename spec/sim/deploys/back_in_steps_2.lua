return require 'tenant' { label = 'back_in_steps_2', version = 9, here = 'odd', step = 3 }
