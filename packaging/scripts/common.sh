# The package manager replaces the files one by one. An agent that ran from a mix of two
# versions would fail, and its resource would be restarted. During an upgrade, agents
# therefore run from a snapshot of the installed version, made of hard links.
prefix=/usr/lib/clusterd
snapshot=/usr/lib/clusterd.previous
hook=clusterd-upgrade.pth

# Python executes this line at startup. Only agents have the variable.
redirection="import os, sys; 'CLUSTERD_RESOURCE' in os.environ and os.execv(\
'$snapshot/bin/python', ['$snapshot/bin/python', \
*(each.replace('$prefix/', '$snapshot/') for each in sys.orig_argv[1:])])"

use_snapshot() {
    [ -x "$prefix/bin/python" ] || return 0
    # An existing hook keeps its snapshot: an interrupted upgrade leaves mixed files.
    set -- "$prefix"/lib/python3.*/site-packages/"$hook"
    if [ ! -e "$1" ] && ! { rm -rf "$snapshot" && cp -al "$prefix" "$snapshot"; }; then
        echo "warning: cannot create $snapshot; monitors may fail during the upgrade" >&2
        return 0
    fi
    for site in "$prefix"/lib/python3.*/site-packages; do
        [ -d "$site/clusterd/ocf" ] || continue
        echo "$redirection" >"$site/$hook.new"
        mv "$site/$hook.new" "$site/$hook"
        # The runner forks agents from itself until a file that it has loaded changes.
        # Less than a second keeps the byte code valid, if the file system can store it.
        loaded=$site/clusterd/ocf/__init__.py original=$site/clusterd/__init__.py
        touch -r "$original" -d '+0.5 seconds' -c "$loaded"
        [ "$loaded" -nt "$original" ] || touch -c "$loaded"
    done
    # The crm_* commands skip that line, and name the directory of the code, which a
    # package with another Python deletes. The next daemon writes the file again.
    tool=/var/lib/clusterd/tools/clusterd-tool
    if grep -qs "sys.path.insert(0, '$prefix/" "$tool"; then
        sed -i -e '1s/ -IS$/ -I/' -e 's/sys\.path\.insert(0, .*/pass/' "$tool" || true
    fi
}

# Succeeds if no file was replaced, or all were restored. Then the runner may fork again.
undo_snapshot() {
    diff -qr --no-dereference -x __pycache__ -x "$hook" "$snapshot" "$prefix" \
        >/dev/null 2>&1 || return 1
    for code in "$prefix"/lib/python3.*/site-packages/clusterd; do
        touch -c -r "$code/__init__.py" "$code/ocf/__init__.py"
    done
    remove_snapshot
}

# A snapshot that stays in use is left for the next upgrade or the removal.
remove_snapshot() {
    for site in "$prefix"/lib/python3.*/site-packages; do
        rm -f "$site/$hook"
        # dpkg could not delete the directory of a replaced Python.
        rmdir -p "$site" 2>/dev/null || true
    done
    [ -d "$snapshot" ] || return 0
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        sleep 1 # An agent may have read the line, and not have executed it yet.
        if ! grep -qsaz "^$snapshot/bin/python\$" /proc/[0-9]*/cmdline; then
            rm -rf "$snapshot" || true
            break
        fi
    done
}
