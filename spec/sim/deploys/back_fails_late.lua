return require 'tenant' { label = 'back_fails_late', version = 16, here = 'odd', step = 4, fails = 8 }
