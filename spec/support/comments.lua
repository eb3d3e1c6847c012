-- spec/support/comments.lua: the comments of source files, and the files of this repository that they name.
local comments = {}

-- How comments and strings begin (a pattern, whose capture is a long bracket's level), how they end, and whether it is a comment. The first
-- that fits counts.
local openers = {
  c = { { '^/%*', '*/', true }, { '^//', '\n', true }, { '^"', '"' }, { "^'", "'" } },
  lua = { { '^%-%-%[(=*)%[', ']]', true }, { '^%-%-', '\n', true }, { '^%[(=*)%[', ']]' }, { '^"', '"' }, { "^'", "'" } },
}

-- Where what begins at `from` ends: the places of its end's first and last byte.
local function find_end(text, from, closer, level)
  if closer == ']]' then closer = ']' .. level .. ']' end
  if closer ~= '"' and closer ~= "'" then return text:find(closer, from, true) end
  while true do
    local at = text:find('[\\' .. closer .. ']', from)
    if not at or text:sub(at, at) == closer then return at, at end
    from = at + 2
  end
end

-- The text of a file of C or Lua in which blanks replace all but comments, so that each line keeps its number.
function comments.only(text, language)
  local out, at = {}, 1
  local function blank(from, to) out[#out + 1] = text:sub(from, to):gsub('[^\n]+', ' ') end
  while true do
    local from = text:find(language == 'c' and '[/"\']' or '[%-%["\']', at)
    if not from then break end
    blank(at, from - 1)
    at = from
    local found
    for _, opener in ipairs(openers[language]) do
      local _, head, level = text:find(opener[1], from)
      if head then
        local first, last = find_end(text, head + 1, opener[2], level)
        if not first then first, last = #text + 1, #text end
        if opener[3] then
          blank(from, head)
          out[#out + 1] = text:sub(head + 1, first - 1)
          blank(first, last)
        else blank(from, last) end
        at, found = last + 1, true
        break
      end
    end
    if not found then
      blank(from, from)
      at = from + 1
    end
  end
  blank(at, #text)
  return table.concat(out)
end

local ENDINGS = { c = true, h = true, lua = true, md = true, txt = true, sh = true }
local PLACEHOLDERS = { NAME = true, FILE = true, TOPIC = true }

-- The files that a text names, in order: with a folder (replica/log/log_writes.c), or a file of C or Markdown alone (vm.c, README.md).
-- Other names without a folder are users' files. NAME.lua stands for any name; <sys/stat.h>, /tmp/a.txt and addresses of the web are not ours.
function comments.files(text)
  local names = {}
  if not text:find('%.%a') then return names end
  for before, name, ending in text:gmatch('(.?)%f[%w_./-]([%w_./-]+%.(%a+))%f[^%w_]') do
    local ours = ENDINGS[ending] and before ~= '<' and not name:find('^[/.]') and not name:find('^lj_')
    local any = PLACEHOLDERS[name:match('%f[%w_]%u+%f[^%u]')]
    local alone = ending == 'c' or ending == 'h' or ending == 'md'
    if ours and not any and (alone or name:find('/', 1, true)) then names[#names + 1] = name end
  end
  return names
end

return comments
