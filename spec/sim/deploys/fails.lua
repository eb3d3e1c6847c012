return require 'tenant' { label = 'fails', version = 14, here = 'even', fails = 1 }
