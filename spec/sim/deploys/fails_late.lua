return require 'tenant' { label = 'fails_late', version = 15, here = 'even', step = 3, fails = 10 }
