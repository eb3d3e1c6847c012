-- A service that dispatches calls itself, so its interface does not say which names are commands.
return { name = 'open', version = 1, apply = function() return 'command' end, query = function() return 'query' end }
