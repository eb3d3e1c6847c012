return require 'tenant' { label = 'back_at_once_2', version = 8, here = 'odd' }
