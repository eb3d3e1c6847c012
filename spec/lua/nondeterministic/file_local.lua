-- A counter in a local of the file. (Runtime 2 refuses it.)
local n = 0
return { name = 'm', version = 1, commands = { next = function() n = n + 1 return n end } }
