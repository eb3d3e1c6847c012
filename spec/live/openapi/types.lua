-- A service with every type of argument. Each function returns what it received.
local function echo(_, ...) return { ... } end
local SCALARS = 'a:text(1..9) b:chars(1..2) c:int(1..) d:number e:bool f:ms g:int=7 [h:text] i:flag'
local VALUES = 'a:any b:json c:map d:int[](1..3) e:map[]'

return {
  name = 'types', version = 1,
  state = { counts = 'map', places = { row = 'city:text [zip:int]' } },
  commands = {
    scalars = { args = SCALARS, run = echo },
    values = { args = VALUES, run = echo },
    rest = { args = 'a b:int[]...', run = echo },
    untyped_rest = { args = 'a:any b...', run = echo },
    undeclared = echo,
    count = { session = true, args = '', returns = ':int', run = function(ctx) return ctx.db.counts:add('n', 1) end },
    get_scalars_post = function() return 'a command' end,
  },
  queries = {
    get_scalars = { args = SCALARS, run = echo },
    get_values = { args = VALUES, run = echo },
    places = { args = 'size:enum(small|large)', returns = 'map of list of @places or nil', run = function(ctx, size)
      return size == 'small' and { it = { { city = 'Rome' } } } or ctx.fail('TOO_FAR')
    end },
    get_reserved = { args = 'read args:int[]', run = echo },
  },
}
