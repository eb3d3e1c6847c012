-- The C library's sine differs between processors. (Correctly rounded; runtime 2 refuses it.)
return { name = 'm', version = 1, commands = { at = { args = 'x:number', run = function(_, x) return math.sin(x) end } } }
