/** The folders that differ from host to host, and the script that mounts them at boot. */
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";

/** The home folder, and the value of `HOME`. */
export const HOME = "/home/homelab";
export const DOCKER_SETTINGS = `${HOME}/.docker/config.json`;
/** The data disk's mount point. Without that disk, it is a folder on the system disk. */
export const DATA = "/srv/tank";
/** Holds one folder for each project. */
export const PROJECTS = `${DATA}/projects`;
/** The network share's mount point. */
export const SHARE = "/srv/nas";

/**
 * Covers a folder with one of the host's own, which has the given new entries. The machine's other
 * entries are mounted into it, because the checkout or a cache can be among them.
 */
function cover(folder: string, entries: readonly string[]): string {
  return `own=$host/system${folder}
mkdir -p ${entries.map((entry) => `"$host/system${entry}"`).join(" ")}
for entry in ${folder}/* ${folder}/.[!.]*; do
  case $entry in ${entries.join("|")}) continue ;; esac
  if [ -L "$entry" ]; then cp -PTf "$entry" "$host/system$entry"
  elif [ -d "$entry" ]; then mkdir -p "$host/system$entry"; mount --rbind "$entry" "$host/system$entry"
  fi
done
mount --rbind "$own" ${folder}`;
}

/** Needs the variable `host`, the host's folder. */
export const MOUNT_FOLDERS = `${cover("/home", [HOME])}
${cover("/srv", [DATA, SHARE])}
mkdir -p ${STACKS_FOLDER} "$host/system/stacks"
mount --bind "$host/system/stacks" ${STACKS_FOLDER}`;
