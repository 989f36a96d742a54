/** Large files for which three disks of the home server have no second place. */
import { DATA } from "../../support/home_server/folders.ts";
import { LAYOUTS } from "../../support/home_server/layouts.ts";

const LARGE_MIB: Readonly<Record<string, number>> = {
  [`${LAYOUTS["mount point"].folder}/data`]: 60,
  [`${LAYOUTS["mount inside"].folder}/data/child`]: 60,
  [`${LAYOUTS["nested folders"].folder}/data/db`]: 40,
};
/** fleet leaves 80 MiB of the data disk alone. */
const FREE_MIB = 100;
const BALLAST = `${DATA}/more-ballast`;

/** The folders keep their times, so that they are as before once the files are gone. */
const inEachFolder = (line: (mib: number) => string): string =>
  Object.entries(LARGE_MIB).map(([folder, mib]) =>
    `(cd ${folder}; time=$(stat -c %y .); ${line(mib)}; touch -d "$time" .)`
  ).join("\n");

export const writeLargeFiles = (word: string): string =>
  inEachFolder((mib) => `{ yes ${word} || true; } | head -c ${mib}M >large`);

export const FILL_DATA_DISK =
  `fallocate -l $(($(df -m --output=avail ${DATA} | tail -n 1) - ${FREE_MIB}))M ${BALLAST}`;

export const MAKE_ROOM = `rm ${BALLAST}\n${inEachFolder(() => "rm large")}`;
