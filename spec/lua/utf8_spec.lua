-- The library utf8 of services (script/language/lib_utf8.c, base/unicode.h). Words and final sigmas are held against a second reading of the
-- rules, which looks at each place anew, and knows a few characters by heart.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'

local service = [==[
local hash = require 'tidelock.hash'
local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }
function m.queries.run(_, name, ...) return { utf8[name](...) } end
function m.queries.sum(_, text) return hash.sha256(text) end
function m.queries.two(_, name, ...) local a, b = utf8[name](...) return { tostring(a), tostring(b) } end
function m.queries.codes(_, text) local out = {} for at, code in utf8.codes(text) do out[#out + 1] = at .. ':' .. code end return out end
function m.queries.code_after(_, text, place) return (utf8.codes 'a')(text, place) end
function m.queries.characters(_, text) local out = {} for one in text:gmatch(utf8.charpattern) do out[#out + 1] = one end return out end
-- What all characters from `from` to `to` become, and where words begin beside them, as one text.
function m.queries.all(_, from, to)
  local out = {}
  for code = from, to do
    if code < 0xD800 or code > 0xDFFF then
      local c = utf8.char(code)
      out[#out + 1] = utf8.lower(c) .. utf8.upper(c) .. table.concat(utf8.words('a' .. c .. 'a' .. c .. c .. '1' .. c .. '1'), ' ')
    end
  end
  return hash.sha256(table.concat(out, '\n'))
end
-- What they become for comparing, as they stand and behind a letter.
function m.queries.folded(_, from, to)
  local out = {}
  for code = from, to do
    local c = (code < 0xD800 or code > 0xDFFF) and utf8.char(code) or ''
    out[#out + 1] = utf8.fold(c) .. utf8.compose('e' .. c .. '\204\163')
  end
  return hash.sha256(table.concat(out, '\n'))
end
function m.queries.large() local text = ('ΐ'):rep(500000) return #utf8.upper(text .. text .. text) end
function m.queries.spend(_, name, piece, count) local text = piece:rep(count) while true do utf8[name](text, 1) end end
return m
]==]

local m = machine.new { t = service }

local function run(...)
  local out, err = m:query('t.run', ...)
  return out and out[1], err and err.message
end

-- --- the second reading ----------------------------------------------------------------------------------------------------------------

-- The kinds of some characters: A letter, H of Hebrew, Q in a circle; I ideograph; 1 digit; K katakana; S ' D " N . L : M , for marks;
-- _ joins words; W blank; C F B line ends; x z f attached to what is before them (z joins emoji); R half a flag; P emoji; O others.
local kinds = { a = 'A', ['Σ'] = 'A', ['ß'] = 'A', ['א'] = 'H', ['Ⓜ'] = 'Q', ['日'] = 'I', ['1'] = '1', ['٣'] = '1', ['カ'] = 'K',
  ["'"] = 'S', ['"'] = 'D', ['.'] = 'N', [':'] = 'L', [','] = 'M', ['_'] = '_', [' '] = 'W', ['\r'] = 'C', ['\n'] = 'F', ['\194\133'] = 'B',
  ['\204\129'] = 'x', ['\226\128\141'] = 'z', ['\194\173'] = 'f', ['🇩'] = 'R', ['🙂'] = 'P', ['-'] = 'O' }
local characters = {}
for one in pairs(kinds) do characters[#characters + 1] = one end
table.sort(characters)

-- WB4: what is attached does not count, unless it stands at the beginning of a line.
local function without_attached(text) return (text:gsub('([^CFBxzf])[xzf]+', '%1'):gsub('[xzf]+', 'O')) end

-- Pairs of what may stand before and behind a place that is no boundary, by the rules WB5 to WB13b.
local joined = { { '[AHQ]', '[AHQ]' }, { '[AHQ]', '[LNS][AHQ]' }, { '[AHQ][LNS]', '[AHQ]' }, { 'H', 'S' }, { 'H', 'DH' }, { 'HD', 'H' },
  { '1', '1' }, { '[AHQ]', '1' }, { '1', '[AHQ]' }, { '1[MNS]', '1' }, { '1', '[MNS]1' }, { 'K', 'K' },
  { '[AHQ1K_]', '_' }, { '_', '[AHQ1K]' } }

local function is_boundary(left, right)
  local pair = left:sub(-1) .. right:sub(1, 1)
  if pair == 'CF' then return false end
  if pair:find '[CFB]' then return true end
  if pair:find '^z[PQ]' or pair == 'WW' or pair:find '[xzf]$' then return false end
  left, right = without_attached(left), without_attached(right)
  for _, rule in ipairs(joined) do
    if left:find(rule[1] .. '$') and right:find('^' .. rule[2]) then return false end
  end
  return not (right:find '^R' and #left:match 'R*$' % 2 == 1)
end

local function words_of(list)
  local text, words, from = '', {}, 1
  for _, one in ipairs(list) do text = text .. kinds[one] end
  for i = 1, #list do
    if i == #list or is_boundary(text:sub(1, i), text:sub(i + 1)) then
      if text:sub(from, i):find '[AHQI1K]' then words[#words + 1] = table.concat(list, '', from, i) end
      from = i + 1
    end
  end
  return words
end

local cased = { a = true, ['Σ'] = true, ['ß'] = true, ['Ⓜ'] = true }

-- A sigma is final if a letter with case stands before it and none behind it, whatever is attached, and marks within words, between them.
local function lower(list)
  local text, out = '', {}
  for _, one in ipairs(list) do text = text .. (cased[one] and 'c' or kinds[one]) end
  for i, one in ipairs(list) do
    local final = text:sub(1, i - 1):find 'c[xzfSNL]*$' and not text:sub(i + 1):find '^[xzfSNL]*c'
    out[i] = one == 'Σ' and (final and 'ς' or 'σ') or one == 'Ⓜ' and 'ⓜ' or one
  end
  return table.concat(out)
end

-- --- the specs ---------------------------------------------------------------------------------------------------------------------------

describe('utf8.words and utf8.lower', function()
  it('follow the rules of Unicode for any text', function()
    local random = core.random(17)
    for _ = 1, 3000 do
      local list = {}
      for i = 1, random(12) do list[i] = characters[random(#characters)] end
      local text = table.concat(list)
      assert.same(words_of(list), (m:query('t.run', 'words', text))[1], text)
      assert.equal(lower(list), (run('lower', text)), text)
    end
  end)

  it('make an index of what people write', function()
    local text = "Der Bär can't pay 3.14 € to foo_bar: fire-truck, ΟΔΟΣ ΣΟΦΟΣ! 東京 カタカナ"
    assert.same({ 'der', 'bär', "can't", 'pay', '3.14', 'to', 'foo_bar', 'fire', 'truck', 'οδος', 'σοφος', '東', '京', 'カタカナ' },
      (run('words', (run('lower', text)))))
    assert.same({}, (run('words', '')))
    assert.same({}, (run('words', ' -- 🙂')))
  end)
end)

describe('utf8', function()
  it('changes the case as other languages do', function()
    for text, want in pairs { ['straße ŉ ﬁ'] = 'STRASSE ʼN FI', ['ΐ'] = '\206\153\204\136\204\129', ['ǆ i ı'] = 'Ǆ I I', ['abc'] = 'ABC' } do
      assert.equal(want, (run('upper', text)))
    end
    for text, want in pairs { ['İI'] = 'i̇i', ['ẞÄ'] = 'ßä', ['ABC \0'] = 'abc \0', ['𐐀'] = '𐐨' } do
      assert.equal(want, (run('lower', text)))
    end
  end)

  -- An old log gives the same state for ever: if this fails, tables of released rules have changed (script/language/runtime.h).
  it('gives what runtime 2 gives, for every character', function()
    local hashes = {}
    for from = 0, 0x1FFFF, 0x1000 do hashes[#hashes + 1] = m:query('t.all', from, from + 0xFFF) end
    for from = 0x20000, 0x10FFFF, 0x10000 do hashes[#hashes + 1] = m:query('t.all', from, from + 0xFF) end
    assert.equal('d8bf9718f4e8179c61057acab471639bacf753086c567b7b1b1def10c23b67d1', (m:query('t.sum', table.concat(hashes))))
  end)

  it('folds and composes as runtime 2 does, every character', function()
    local hashes = {}
    for from = 0, 0x2FFFF, 0x1000 do hashes[#hashes + 1] = m:query('t.folded', from, from + 0xFFF) end
    assert.equal('326291d5e2882bf25f0cc95b70007170cbdfd426338875ce5a2e3ea3e94ac1cd', (m:query('t.sum', table.concat(hashes))))
  end)

  it('finds what was written in any case, and with marks of their own', function()
    for _, same in ipairs { { 'größe', 'GRÖSSE', 'Grösse', 'GRÖẞE', 'gro\204\136ße' }, { 'müller', 'Mu\204\136ller', 'MÜLLER' },
      { 'οδος', 'ΟΔΟΣ', 'οδοσ' }, { 'ﬁn', 'FIN' }, { '각', '\225\132\128\225\133\161\225\134\168' }, { 'Å', 'Å', 'å' } } do
      for _, text in ipairs(same) do assert.equal(run('fold', same[1]), (run('fold', text))) end
    end
    assert.equal('Müller 각 Å', (run('compose', 'Mu\204\136ller \225\132\128\225\133\161\225\134\168 Å')))
    assert.same({ 'grösse', 'i̇', 'abc' }, { (run('fold', 'GRÖSSE')), (run('fold', 'İ')), (run('fold', 'ABC')) })
  end)

  it('puts marks in one order, however many there are', function()
    local above, below, random = { '\204\129', '\204\136', '\204\132' }, { '\204\163', '\204\164' }, core.random(3)
    for count = 1, 40 do -- above and below are independent; of each, the order counts
      local kinds_of, first, second = {}, {}, {}
      for i = 1, count do kinds_of[i] = { random(2) == 1 and above or below, random(2) } end
      for _, list in ipairs { above, below } do
        for _, one in ipairs(kinds_of) do if one[1] == list then first[#first + 1] = one[1][one[2]] end end
      end
      for i, one in ipairs(kinds_of) do second[i] = one[1][one[2]] end
      assert.equal(run('compose', 'ae' .. table.concat(first) .. 'z'), (run('compose', 'ae' .. table.concat(second) .. 'z')))
    end
  end)

  it('counts and takes characters', function()
    assert.same({ 4, 1, 0 }, { (run('len', 'aé日𝄞')), (run('len', 'aé日𝄞', -4)), (run('len', '')) })
    assert.same({ 'é日', '日𝄞', '𝄞', '', 'aé日𝄞', '' }, { (run('sub', 'aé日𝄞', 2, 3)), (run('sub', 'aé日𝄞', -2)), (run('sub', 'aé日𝄞', 4, 99)),
      (run('sub', 'aé日𝄞', 3, 2)), (run('sub', 'aé日𝄞', -99, -1)), (run('sub', 'aé日𝄞', 1, -9)) })
  end)

  -- The results of Lua 5.3.
  it('has the functions of Lua 5.3', function()
    assert.equal('aé日𝄞\0', (run('char', 97, 233, 0x65E5, 0x1D11E, 0)))
    assert.same({ 97, 233, 0x65E5 }, (m:query('t.run', 'codepoint', 'aé日𝄞', 1, 4)))
    assert.same({ 1, 2, 4, 7, 11 }, { (run('offset', 'aé日𝄞', 1)), (run('offset', 'aé日𝄞', 2)), (run('offset', 'aé日𝄞', 3)),
      (run('offset', 'aé日𝄞', -1)), (run('offset', 'aé日𝄞', 5)) })
    assert.same({ 2, 'nil' }, { (run('offset', 'aé日', 0, 3)), (m:query('t.two', 'offset', 'aé日', 9))[1] })
    assert.same({ '1:97', '2:233', '4:26085' }, (m:query('t.codes', 'aé日')))
    assert.same({ 'a', 'é', '\0', '日' }, (m:query('t.characters', 'aé\0日')))
  end)

  it('tells where a text is not UTF-8: len by its results, the others by an error', function()
    for text, at in pairs { ['aé\128'] = 4, ['\255'] = 1, ['a\195'] = 2, ['\237\160\128'] = 1, ['\192\128'] = 1,
      ['\244\144\128\128'] = 1 } do
      assert.same({ 'nil', tostring(at) }, (m:query('t.two', 'len', text)))
      for _, name in ipairs { 'lower', 'upper', 'words', 'sub', 'fold', 'compose' } do
        local _, why = run(name, text, 1)
        assert.truthy(why:find(('utf8.%s: the byte at %d is not UTF-8; utf8.len tells'):format(name, at), 1, true), why)
      end
      assert.truthy(select(2, m:query('t.codes', text)).message:find('utf8.codes: the byte at ' .. at, 1, true))
      assert.truthy(select(2, run('codepoint', text, 1, -1)):find('utf8.codepoint: the byte at ' .. at, 1, true))
    end
  end)

  it('looks at the rest of one character alone, where a loop goes on in another text', function()
    assert.equal(5, (m:query('t.code_after', '𝄞a', 1)))
    assert.truthy(select(2, m:query('t.code_after', ('\128'):rep(100), 1)).message:find('the byte at 5 is not UTF-8', 1, true))
  end)

  it('refuses wrong arguments', function()
    for _, case in ipairs { { 'text is expected, got no value', 'lower' }, { 'text is expected, got number', 'words', 5 },
      { 'from 0 to 0x10FFFF', 'char', 0x110000 }, { 'from 0 to 0x10FFFF', 'char', 1.5 },
      { '0xD800 to 0xDFFF are no characters', 'char', 0xD800 }, { 'outside of the text', 'len', 'a', 3 },
      { 'outside of the text', 'codepoint', 'a', 1, 2 }, { 'outside of the text', 'offset', 'a', 1, 9 },
      { 'no character begins at 2', 'offset', 'é', 1, 2 }, { 'number expected', 'sub', 'a' },
      { 'more than 200 values', 'codepoint', ('a'):rep(201), 1, -1 } } do
      local _, why = run(unpack(case, 2, 5))
      assert.truthy(why and why:find(case[1], 1, true), case[1] .. ': ' .. tostring(why))
    end
  end)

  it('charges for its work', function()
    local poor = machine.new { t = service }
    poor:limit('budget', 300000)
    for _, name in ipairs { 'len', 'lower', 'upper', 'fold', 'compose', 'words', 'sub', 'offset', 'codepoint' } do
      for _, count in ipairs { 0, 1, 100, 100000 } do
        local _, err = poor:query('t.spend', name, 'é ', count)
        local known = name == 'codepoint' and count == 0 -- there is no character 1
        assert.truthy(err.code == 'BUDGET' or known, name .. ' ' .. count .. ': ' .. err.message)
      end
    end
    assert.equal('TOO_LARGE', select(2, m:query 't.large').code)
  end)

  it('is not there by the rules of 0.1.0, which refused it', function()
    local old = machine.new { runtime = 1, m = "return { name = 'm', version = 1, commands = { c = function() return utf8.len 'a' end } }" }
    local _, err = old:call 'm.c'
    assert.truthy(err.message:find("module.lua:1: there is no 'utf8", 1, true), err.message)
  end)
end)
