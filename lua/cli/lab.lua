-- cli/lab.lua: shows the lab to a browser on this machine, without a cluster.
local file_server, pages, sys = require 'cli.file_server', require 'tidelock.pages', require 'tidelock.sys'
local utf8 = require 'internal.utf8'

local PORT, PORTS_TRIED = 7300, 20
local PAGE, LIST, JSON = '/page/lab.html', '/page/lessons.json', 'application/json'

local function record(file) return require 'tools.sim.scenario.record'.lesson(file) end

-- Without --port, a second lab takes the next lower port: the higher ones are those of `tidelock dev`.
local function listen(wanted, cli)
  local listener, why
  for port = wanted or PORT, wanted or PORT - PORTS_TRIED + 1, -1 do
    listener, why = sys.listen(port)
    if listener then return listener, port end
  end
  cli.stop(75, 'port ', wanted or PORT, ': ', why, '; choose another with --port')
end

-- Returns the function that answers for a path. It plays a file of the user anew each time, so the browser shows it as it was saved last.
local function site(files)
  local json = require 'tidelock.json'
  local list, own = json.decode((pages.web(LIST))), {}
  for i, file in ipairs(files) do
    own[('/page/lessons/own-%d.json'):format(i)] = file
    table.insert(list, i, { name = 'own-' .. i, title = utf8.len(file) and file or 'your file', own = true })
  end
  return function(path)
    if path == '/' then return { status = 302, location = PAGE } end
    if path == LIST then return { status = 200, type = JSON, body = json.encode { alone = true, lessons = list } } end
    if own[path] then
      local lesson, why = record(own[path])
      return lesson and { status = 200, type = JSON, body = lesson } or { status = 422, body = why }
    end
    local body, type, policy = pages.web(path)
    return body and { status = 200, type = type, policy = policy, body = body } or { status = 404, body = 'the lab is at ' .. PAGE }
  end
end

return {
  summary = 'explore Raft in a browser, with lessons and a cluster to break', part = 'Tools', pages = 'lab simulator',
  forms = { { 'tidelock lab [FILE.txt...]' } },
  examples = {
    { 'tidelock lab', 'prints an address; open it in a browser' },
    { 'tidelock lab mine.txt', 'with a scenario of your own as the first lesson; reload the page after you change the file' },
  },
  paragraphs = { 'Serves the lab to this machine until Ctrl-C. It needs no cluster: the page runs the core itself, as WebAssembly.' },
  options = {
    { '--port N', 'the port on 127.0.0.1 (7300, or the next lower one that is free)' },
    { '--json', 'print the address as {"url":...}' },
  },
  exits = '0 ended by Ctrl-C, 2 usage, 75 the port is in use, 78 a file is invalid, or this binary was built without the lab',
  run = function(options, files, cli)
    local wanted = cli.number(options, 'port', 1, 65535)
    if not pages.web '/page/lab.wasm' then cli.stop(78, 'this tidelock was built without the lab; in its source, type: make lab') end
    for _, file in ipairs(files) do
      if not file:lower():find '%.txt$' or file:find '\n' then cli.stop(2, file, ': a scenario ends in .txt (tidelock help lab)') end
      local lesson, why, failed = record(file)
      if not lesson then cli.stop(78, cli.lines(why)) end
      if failed then cli.say('tidelock: ', failed, '; the lesson ends there') end
    end
    local listener, port = listen(wanted, cli)
    local url = ('http://127.0.0.1:%d%s%s'):format(port, PAGE, files[1] and '#own-1' or '')
    sys.on_interrupt()
    io.stdout:write(options.json and ('{"url":"%s"}'):format(url) or url, '\n')
    io.stdout:flush()
    if not options.json then cli.say('Open this address in a browser. Ctrl-C ends the lab.') end
    local server = file_server.new(listener, site(files))
    while not sys.interrupted() do server:step(1) end
    return 0
  end,
}
