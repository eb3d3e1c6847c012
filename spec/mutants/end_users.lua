-- An end user calls only what a rule allows, and sees neither code nor rows in errors.
-- README.md in this folder describes the rows.
return {
  { name = 'machine_trusts_the_node_about_rules', fault = 'The machine runs a call that the deployed rule no longer admits.',
    file = 'script/host/vm.c', find = '!admits_caller(vm, &function->rule, result) ||', replace = '',
    spec = 'lua/rules', case = 'is applied by the machine' },
  { name = 'guests_count_as_users', fault = "A guest may call a function with allow = 'users'.",
    file = 'wire/user.c', find = 'return !user_is_guest(user) &&', replace = 'return',
    spec = 'lua/rules', case = 'is applied by the machine' },
  { name = 'caught_errors_stay_whole', fault = "A service that quotes a caught error shows an end user the key of another user's row.",
    file = 'script/host/ctx.c', find = 'origin_conceal(L, origin);', replace = '',
    spec = 'lua/error_origin', case = 'for the handler of xpcall' },
}
