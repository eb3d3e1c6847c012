return require 'tenant' { label = 'back_at_once_3', version = 12, here = 'odd' }
