return require 'tenant' { label = 'at_once_3', version = 10, here = 'even' }
