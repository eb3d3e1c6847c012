-- Returns a service whose commands f1 to f200 answer { kept = N }. Their constructors also have nil fields, whose names occur nowhere
-- else, and the service makes enough garbage while it loads for the collector to free those names.
return function(name)
  local commands = {}
  for i = 1, 200 do
    commands[i] = ("f%d = function() return { kept = %d, none_%d = nil, ['%s %d'] = nil } end"):format(i, i, i, ('x'):rep(i), i)
  end
  return ([[local commands = { %s }
    for i = 1, 3000 do local _ = { string.rep('\255', i %% 250) .. i } end
    return { name = '%s', version = 1, commands = commands }]]):format(table.concat(commands, ',\n'), name)
end
