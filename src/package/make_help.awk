# package/make_help.awk: prints `make help` from the makefiles. A target is listed if "## TEXT" follows its rule, under the last line
# that begins with "## ". The targets in the variable `everyday` come first, in that order.
BEGIN {
    count = split(everyday, names, " ")
    for (i = 1; i <= count; i++)
        is_everyday[names[i]] = 1
}

/^## / { heading = "\n" substr($0, 4) ":\n" }

/^[a-z0-9-]+:.* ## / {
    name = substr($0, 1, index($0, ":") - 1)
    line[name] = sprintf("  make %-19s%s\n", name, substr($0, index($0, " ## ") + 4))
    if (!(name in is_everyday)) {
        others = others heading line[name]
        heading = ""
    }
}

END {
    print "Everyday:"
    for (i = 1; i <= count; i++)
        printf "%s", line[names[i]]
    printf "%s", others
}
