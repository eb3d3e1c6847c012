return require 'tenant' { label = 'at_once_2', version = 6, here = 'even' }
