-- cli/types.lua: writes the types of services for editors, and for the JavaScript and Python clients.
local call, client_types, deploy = require 'cli.call', require 'internal.client_types', require 'internal.deploy'
local node, types, wire = require 'tidelock.node', require 'internal.service_types', require 'tidelock.wire'
local common = require 'cli.common_options'

-- Returns the interfaces of the services in these [MOUNT=]FILE, by mount.
local function from_files(words, cli)
  local services = {}
  for _, word in ipairs(words) do
    local built, why = deploy.build(word)
    local packed
    if built then packed, why = node.describe(built.bundle, true) end
    if not packed then cli.stop(1, cli.lines(why)) end
    if services[built.mount] then cli.stop(2, 'two files have the mount ', built.mount, '; rename one with MOUNT=FILE') end
    services[built.mount] = select(2, wire.unpack(packed))
  end
  return services
end

local function from_cluster(options, cli)
  local client = call.client(options, cli, options.timeout or 5000)
  local packed, err = client:raw('tidelock.commands', wire.pack {}, { query = true }, true)
  return packed and select(2, wire.unpack(packed)), err
end

return {
  summary = 'generate types of services for editors, TypeScript or Python', part = 'Write services', pages = 'testing',
  forms = { { 'tidelock types FILE.lua ...' }, { 'tidelock types --ts|--python [[MOUNT=]FILE.lua ...]' } },
  paragraphs = {
    [[The first form writes FILE_types.lua beside each service, for editors with lua-language-server. The file has a class for each map that
      declares its rows. To use it, write a line like `---@param ctx stock.ctx` above a function of the service.]],
    'The second form prints the arguments, results and error codes of these services or, without files, of those in the cluster.',
    'Generate the types again when a declaration changes.',
  },
  options = {
    { '--ts', 'a TypeScript file with the interface Services, for connect<Services>(...)' },
    { '--python', 'a module for Python 3.11 with the classes Services and AsyncServices, which wrap a client' },
    common.to(), common.timeout '5s',
  },
  run = function(options, words, cli)
    local language = options.ts and 'ts' or options.python and 'python'
    if options.ts and options.python then cli.stop(2, 'types: choose either --ts or --python') end
    if options.to and words[1] then cli.stop(2, 'types: name either files or a cluster with --to') end
    if language then
      local services, err
      if words[1] then services = from_files(words, cli) else services, err = from_cluster(options, cli) end
      if not services then return call.refused_list(options, err, cli) end
      io.stdout:write(client_types[language](services))
      return 0
    end
    if #words == 0 then cli.stop(2, 'types of which file? tidelock types stock.lua') end
    for _, path in ipairs(words) do
      local written, why = types.write_beside(path)
      if not written then cli.stop(1, cli.lines(why)) end
      io.stdout:write(written, '\n')
    end
  end,
}
