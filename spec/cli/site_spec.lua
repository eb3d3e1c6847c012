-- The files of the website. spec/live/page/site.mjs uses it in a browser.
-- Needs: tools python
local P, build_site = require 'spec.support.processes', require 'spec.support.site'

local function lines_of(command)
  local code, said = P.sh(command)
  assert.equal(0, code, said)
  local lines = {}
  for line in said:gmatch '[^\n]+' do lines[#lines + 1] = line end
  return lines
end

local function from_binary(expression)
  return lines_of(("%s run -e \"local manual = require 'cli.manual' %s\""):format(P.BIN, expression))
end

local function text_of(html)
  return (html:gsub('<.->', ''):gsub('&(.-);', { amp = '&', lt = '<', gt = '>', quot = '"', ['#39'] = "'", ['#x27'] = "'" }))
end

-- Returns the path from the top of the site; nil if the address leaves the site, or would not work under every path.
local function resolve(address, page)
  if address == '' then return page end
  if address:find '^/' or address:find '^%a[%w+.-]*:' then return nil end
  local steps = {}
  for step in ((page:match '^.*/' or '') .. address):gmatch '[^/]+' do
    if step ~= '..' then steps[#steps + 1] = step
    elseif not table.remove(steps) then return nil end
  end
  return table.concat(steps, '/')
end

describe('the website', function()
  local p, files

  setup(function()
    p, files = P.new(0), {}
    build_site(p:path 'site', p:write('t-linux-x86_64.tar.gz', 'the release'))
    for _, path in ipairs(lines_of(("find %s -type f -printf '%%P\\n'"):format(p:path 'site'))) do files[path] = p:read('site/' .. path) end
  end)

  teardown(function() p:close() end)

  local function leads_somewhere(address, page)
    local file, anchor = address:match '^([^#]*)#?(.*)'
    local path = resolve(file, page)
    if not files[path] then return false end
    return anchor == '' or path == 'lab/index.html' or files[path]:find(' id="' .. anchor .. '"', 1, true) ~= nil -- the lab's are routes
  end

  -- Returns the addresses that a file links to or loads.
  local function addresses_in(path)
    local text, found = files[path]:gsub('<a href="https://[^"]*">', ''), {} -- a link to another site causes no request
    local function collect(pattern) for address in text:gmatch(pattern) do found[#found + 1] = address end end
    if path:find '%.html$' then
      for _, attribute in ipairs { 'href', 'src', 'srcset', 'action' } do collect('<%a[^<>]* ' .. attribute .. '="([^"]*)"') end
    elseif path:find '^llms.*%.txt$' or path:find '%.md$' then
      collect '%]%((%l[^#)]*)'
    elseif path:find '^lab/.*%.js$' then
      collect " from '%./([^']+)'"
    end
    if path:find '%.css$' or path:find '%.svg$' or path:find '^demos/' then
      collect [=[url%(['"]?([^'"#)][^'")]*)]=]
      collect '@import ([^;]*)'
    end
    return found
  end

  it('has no broken link, and loads nothing from elsewhere', function()
    local wrong, count = {}, 0
    for path in pairs(files) do
      for _, address in ipairs(addresses_in(path)) do
        count = count + 1
        if not address:find '^data:' and not leads_somewhere(address, path) then wrong[#wrong + 1] = path .. ': ' .. address end
      end
    end
    assert.same({}, wrong)
    assert.is_true(count > 5000, count)
  end)

  it('has search results that lead to a section', function()
    local count = 0
    for address in files['sections.js']:gmatch '"address": "([^"]*)"' do
      assert.is_true(leads_somewhere(address, 'search.html'), address)
      count = count + 1
    end
    assert.is_true(count > 500, count)
  end)

  it("leads from the manual's index through each of its pages, in order", function()
    local wanted = from_binary "for _, part in ipairs(manual.parts) do print(table.concat(part.topics, '\\n')) end"
    local visited, page = {}, 'manual/index.html'
    while files[page]:find 'rel="next"' and #visited <= #wanted do
      page = resolve(files[page]:match '<a href="([^"]*)" rel="next"', page)
      visited[#visited + 1] = page:match '^manual/(.*)%.html$'
    end
    assert.same(wanted, visited)
  end)

  it('has every option of every command', function()
    local count = 0
    for _, name in ipairs(from_binary "print(table.concat(manual.commands(), '\\n'))") do
      local _, help = P.sh(('COLUMNS=110 %s %s --help'):format(P.BIN, name))
      for option in help:gmatch '\n  (%-%-[%w-]+)' do
        assert.is_true(leads_somewhere(('commands/%s.html#%s'):format(name, option), ''), name .. ' ' .. option)
        count = count + 1
      end
    end
    assert.is_true(count > 300, count)
  end)

  it('has a page for a README that another page links to', function()
    for _, path in ipairs { 'examples', 'src', 'src/script', 'spec', 'spec/bench' } do assert.truthy(files[path .. '/index.html'], path) end
  end)

  it('has a page for each example, with its whole text and a command that copies it', function()
    for _, path in ipairs(lines_of "find examples -type f | grep -vE '/[.]|[.](md|svg|png|pyc)$'") do
      local blocks = {}
      for html in assert(files[path .. '.html'], path):gmatch '<pre.-</pre>' do
        blocks[#blocks + 1] = text_of(html)
      end
      p:says(blocks[1]:match '^tidelock ([^\n]*)' .. ' --dir ' .. p.dir, 0)
      assert.equal(p:read(path), blocks[2], path)
    end
  end)

  it('links the examples from their index, the manual and each other', function()
    assert.matches('href="poll.lua.html"', files['examples/index.html'], 1, true)
    assert.matches('href="../examples/policy_steered.lua.html"', files['manual/policies.html'], 1, true)
    assert.matches('href="spec/bank_spec.lua.html"', files['examples/bank.lua.html'], 1, true)
  end)

  it('begins with a service that runs, a demo, the download and the first command', function()
    local first_screen = files['index.html']:match '<main>(.-)<h2'
    assert.matches('href="demos/failover.html"[^>]*>Play', first_screen)
    assert.matches('href="download.html"[^>]*>Download', first_screen)
    assert.matches('In the source, make demo starts three nodes, [^\n]* is lost%.', text_of(first_screen))
    local service = p:write('poll.lua', text_of(first_screen:match '<pre.-</pre>'))
    p:says('check --strict ' .. service, 0)
    local script = "local h = require 'tidelock.test'.host(arg[1]) h:call('poll.vote', 'tea') print(h:query('poll.result', 'tea').votes)"
    assert.matches('^1%s', p:says(('run %s %s'):format(p:write('add.lua', script), service), 0))
  end)

  it('offers the release that it is given, and the source', function()
    assert.matches('href="download.html">Download', files['index.html'], 1, true)
    assert.matches('href="download.html">portable release', files['index.html'], 1, true)
    assert.matches('tidelock call poll.vote tea', (files['download.html']:gsub('<.->', '')), 1, true)
    local offered = {}
    for address in files['download.html']:gmatch 'href="([^"]*%.tar%.gz)"' do offered[#offered + 1] = address end
    assert.equal('the release', files[offered[1]])
    lines_of(('tar -tzf %s | grep -e -source/spec/README.md'):format(p:path('site/' .. offered[2])))
  end)

  it('lists the manual in llms.txt, and has all of it in one text', function()
    local function without_addresses(text) return (text:gsub('%]%b()', ']')) end
    local whole = without_addresses(files['llms-full.txt'])
    assert.is_nil(files['llms-full.txt']:find '%]%(#%l')
    assert.matches('^# tidelock\n\n> tidelock is ', files['llms.txt'])
    for _, name in ipairs(lines_of 'ls lua/help') do
      local _, text = P.sh('cat lua/help/' .. name)
      assert.matches(('](manual/%s): '):format(name), files['llms.txt'], 1, true)
      assert.equal(text, files['manual/' .. name])
      assert.truthy(whole:find(without_addresses(text), 1, true), name)
    end
  end)

  it('highlights code, and keeps its text as text', function()
    assert.matches('<span class="kd">local</span>', files['index.html'], 1, true)
    assert.matches('&lt;', files['manual/shipping.html'], 1, true)
    for path, text in pairs(files) do
      if path:find '^manual/.*html$' or path:find '^commands/' or path:find '^examples/.*html$' then
        assert.is_nil(text:gsub('<script defer src="[./]*copy.js">', '', 1):find '<script', path)
      end
    end
  end)

  it('has a recording of each demo, with seed 1 and a link to its script', function()
    for _, script in ipairs(lines_of 'ls examples/demos/*.lua') do
      local path = script:gsub('^examples/(.*)%.lua$', '%1.html')
      assert.matches('"seed":1[,}]', files[path]:match 'id="recording">\n([^\n]*)')
      assert.truthy(files[path]:find(('href="../%s.html"'):format(script), 1, true), path)
      assert.matches(('href="%s"'):format(path:match '[^/]*$'), files['demos/index.html'], 1, true)
    end
  end)

  it("has a gallery with each demo's title, sentence and still frame", function()
    local cards = {}
    for card in files['demos/index.html']:gmatch '<li class="card">.-</li>' do cards[card:match 'href="(%w+)%.html"'] = card end
    for _, line in ipairs(lines_of(P.BIN .. ' demo 2> /dev/null')) do
      local name, sentence = line:match '^(%w+) +.(.*)'
      local title = files[('demos/%s.html'):format(name)]:match 'id="recording">\n[^\n]*"title":"(.-)"'
      assert.equal(title, text_of(cards[name]:match '<h2>.-</h2>'))
      assert.matches(sentence .. '.', text_of(cards[name]), 1, true)
      local frame = files['demos/' .. cards[name]:match 'src="(.-)"']
      assert.matches('class="node ', frame, 1, true)
      assert.not_matches('<animate', frame, 1, true)
    end
    local shown = files['demos/failover.svg']:gsub('<g display="none">[^\n]*', '')
    assert.matches('class="node down"', shown, 1, true)
    assert.matches('class="node leader"', shown, 1, true)
  end)

  it('names the pages of the manual by their titles', function()
    local sidebar = files['manual/tutorial.html']:match '<nav id="site%-contents".*'
    for _, name in ipairs(lines_of 'ls lua/help') do
      local address = name:gsub('md$', 'html'):gsub('%p', '%%%0')
      assert.equal(files['manual/' .. name]:match '^# ([^\n]*)', text_of(sidebar:match('<a href="' .. address .. '".-</a>')))
    end
  end)

  it("keeps the anchors of the README's sections on the home page", function()
    for _, heading in ipairs(lines_of "sed -n 's/^##* //p' README.md") do
      assert.is_true(leads_somewhere('index.html#' .. heading:lower():gsub('%?', ''):gsub(' ', '-'), ''), heading)
    end
  end)

  it('describes its pages for previews', function()
    assert.matches('name="description" property="og:description" content="tidelock is a Raft node', files['index.html'], 1, true)
    for _, path in ipairs { 'index.html', 'demos/index.html', 'manual/tasks.html', 'commands/dev.html' } do
      assert.matches('property="og:description" content="%a', files[path])
      assert.is_true(leads_somewhere(files[path]:match 'property="og:image" content="(.-)"', path), path)
    end
  end)
end)

describe('the website of a changed source', function()
  local p, readme

  setup(function()
    p = P.new(0)
    lines_of(('mkdir %s && cp -r Makefile README.md LICENSE lua examples src spec .ci .clang-format .git?* .luarc.json %s')
      :format(p:path 'tree', p:path 'tree'))
    readme = p:read 'tree/README.md'
  end)

  teardown(function() p:close() end)

  local function build(changes)
    local text = readme
    for old, new in pairs(changes) do
      local count
      text, count = text:gsub(old, new, 1)
      assert.equal(1, count, old)
    end
    p:write('tree/README.md', text)
    return P.sh(([[binary=$(realpath %s) lab=$PWD/build/lab/src/web; cd %s && rm -rf site &&
      SITE_URL=https://example.org/t/ /usr/bin/python3 -B src/package/site/build.py "$binary" "$lab" site 2>&1]]):format(P.BIN, p:path 'tree'))
  end

  it("shows the README's figures and new sections, and keeps the text of all sources as text", function()
    local MARKUP = '<i x="y">&c'
    local session = '\n```console\n$ ' .. MARKUP .. '\n```\n'
    p:write('tree/lua/help/tasks.md', p:read 'tree/lua/help/tasks.md':gsub('^# ', '# ' .. MARKUP) .. session)
    p:write('tree/examples/demos/split.lua', (p:read 'tree/examples/demos/split.lua':gsub("title = '", '%0' .. MARKUP)))
    local code, said = build {
      ['| 64 outstanding |[^\n]*'] = '| ' .. MARKUP .. ' | 1,000 | 4,000 | 500 |',
      ['a %*%*Raft'] = '%0 ' .. MARKUP,
      ['%[Prototype'] = '%0 ' .. MARKUP,
      ['\n## Speed'] = '\n## Thanks\n\nTo all.\n%0',
    }
    assert.equal(0, code, said)
    local home = p:read 'tree/site/index.html'
    assert.matches('0%.250">1,000<.-1%.000">4,000<.-0%.125">500<', home)
    assert.matches('id="thanks".-To all', home)
    local download = p:read 'tree/site/download.html' -- of a site without a release
    assert.not_matches('portable', download:match '<main>.*</main>', 1, true)
    lines_of('gzip -t ' .. p:path('tree/site/' .. download:match 'href="([^"]*%-source%.tar%.gz)"'))
    assert.matches('og:image" content="https://example.org/t/examples/demos/dev.png"', home, 1, true)
    assert.equal('tidelock: Raft ' .. MARKUP, text_of(home:match '<title>(.-) node'))
    for _, path in ipairs { 'index.html', 'demos/index.html', 'manual/index.html', 'manual/tasks.html', 'manual/flows.html' } do
      local html = p:read('tree/site/' .. path)
      assert.matches(MARKUP, text_of(html:match '<body>.*'), 1, true)
      assert.not_matches('<i x', html, 1, true)
    end
  end)

  for wanted, changes in pairs {
    ['the section "Speed"'] = { ['## Speed'] = '## Pace' },
    ['a table of pauses under "Speed"'] = { ['\n| Pause in writes.-\n\n'] = '\n' },
    ['a number in place of "fast"'] = { ['| 64 outstanding | [%d,]+'] = '| 64 outstanding | fast' },
    ['the code of examples/poll.lua under "Three Lua modules"'] = { ['```lua\n%-%- examples/poll.-```'] = '' },
    ['a block that begins with "make demo'] = { ['    make demo [^\n]*\n'] = '' },
    ['a list of exactly three uses'] = { ['%- %[Prototype[^\n]*\n'] = '' },
  } do
    it('is not built if the README lacks ' .. wanted, function()
      local code, said = build(changes)
      assert.equal(1, code, said)
      assert.matches('README.md lacks ' .. wanted, said, 1, true)
    end)
  end
end)
