/** The folders that differ from host to host, and the boot script that mounts them. */

/** The home folder of user 1000. */
export const HOME = "/home/homelab";
/** The data disk's mount point. Without that disk, it is a folder beside the home folder. */
export const DATA = "/srv/tank";
/** Holds one folder for each project. */
export const PROJECTS = `${DATA}/projects`;

/**
 * `own FOLDER NAME` covers FOLDER with one of the host's own, in which NAME is new. The machine's
 * other entries are mounted into it, because the checkout or a cache can be among them.
 */
const OWN = `own() {
  own=$host/system$1
  mkdir -p "$own/$2"
  for entry in "$1"/* "$1"/.[!.]*; do
    name=\${entry##*/}
    if [ "$name" = "$2" ]; then continue
    elif [ -L "$entry" ]; then cp -PTf "$entry" "$own/$name"
    elif [ -d "$entry" ]; then mkdir -p "$own/$name"; mount --rbind "$entry" "$own/$name"
    fi
  done
  mount --rbind "$own" "$1"
}`;

/** The script that each host runs at boot. Its argument is the host's folder. */
export function bootScript(): string {
  const own = (path: string) => `own ${path.replace(/(?<=.)\//, " ")}`;
  return `host=$1
umask 022
${OWN}
${own(HOME)}
${own(DATA)}
`;
}
