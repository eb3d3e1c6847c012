return require 'tenant' { label = 'back_in_steps_3', version = 13, here = 'odd', step = 3 }
