/** Shell lines that fill, damage and describe data, for the tests that replace it. */

const PRINT = String.raw`
import hashlib, os, stat, sys
first = {}
def show(path):
    s = os.lstat(path)
    facts = [path, oct(s.st_mode), s.st_uid, s.st_gid, s.st_mtime_ns]
    if stat.S_ISLNK(s.st_mode): facts.append(os.readlink(path))
    else: facts += sorted((name, os.getxattr(path, name)) for name in os.listxattr(path))
    if stat.S_ISREG(s.st_mode):
        facts += [hashlib.sha1(open(path, "rb").read()).hexdigest(), first.setdefault((s.st_dev, s.st_ino), path)]
    print(*facts)
    for name in sorted(os.listdir(path)) if stat.S_ISDIR(s.st_mode) else []:
        if name != b"lost+found" and not name.startswith(b".fleet-work-"): show(path + b"/" + name)
for path in sys.argv[1:]: show(os.fsencode(path))`;

/** Prints each entry's contents, owner, mode, time, attributes and hard links. */
export const printTrees = (paths: readonly string[]): string =>
  `python3 -c '${PRINT}' ${paths.join(" ")}`;

const setAttribute = (path: string, name: string) =>
  `python3 -c 'import os; os.setxattr("${path}", "trusted.${name}", b"1")'`;

/** Adds the kinds of entries that a careless copy gets wrong. */
export const addOddities = (folder: string): string =>
  String.raw`(cd ${folder}; mkdir -p odd/empty odd/deep/er odd/to-file; cd odd
  echo one >same-size; echo two >deep/er/file; echo three >to-folder; echo four >to-file/x
  echo five >"$(printf 'latin-\344')"; echo six >'ä [*]: "x'; ln same-size deep/hard; ln -s /etc/passwd soft
  mkfifo pipe; chown 7:8 deep to-folder; chmod 2750 deep; chmod 4711 to-folder
  ${setAttribute("deep", "kept")}; ${setAttribute("same-size", "kept")})`;

/** Changes those entries in every way. One file keeps its size and its time. */
export const damageOddities = (folder: string): string =>
  String
    .raw`(cd ${folder}/odd; touch -r same-size time; echo bad >same-size; touch -r time same-size
  rm -r empty to-folder to-file soft latin-* ä*; mkdir -p to-folder/x added; echo x >to-file
  echo x >"added/$(printf '\366')"; chown 9 deep/er; chmod 700 deep; ${
    setAttribute("deep", "added")
  })`;
