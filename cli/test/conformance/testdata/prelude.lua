-- The start of each generated program. lua.grammar says what the variables may hold.
local a, b, c, i, s, u = 1, 2, 3, 0, 'one two', '10'
local t, m, h, later, notes = {3, 1, 2}, {x = 1}, {}, {}, {}
local function f(x) c = c + 1 return c + x end
local function cut(x) return (string.sub(x, 1, 24)) end
-- show describes a value without its address, and a table in the order of next.
local function show(v, depth)
  if type(v) == 'number' then return v == v and string.format('%.17g', v) or 'nan' end
  if type(v) == 'string' then return '"' .. v .. '"' end
  if type(v) == 'boolean' then return tostring(v) end
  if type(v) ~= 'table' or depth > 3 then return type(v) end
  local text = '{'
  for k, x in next, v do
    if k ~= 'ignore_error_stats_update' then -- Redis's own bookkeeping in an error
      text = text .. show(k, depth + 1) .. '=' .. show(x, depth + 1) .. ','
    end
  end
  return text .. '}'
end
-- note records one result of the program.
local function note(...)
  local text = ''
  for k = 1, select('#', ...) do text = text .. show((select(k, ...)), 1) .. ' ' end
  -- Redis's pcall returns a stray nil after an error that is a table.
  notes[#notes + 1] = string.gsub(text, '(false {.*} )nil $', '%1')
end
local function try(...) note(pcall(...)) end
local function finish()
  for k = 1, #later do try(later[k], k) end
  note(a, b, c, s, u, t, m, h, #h)
  return notes
end
