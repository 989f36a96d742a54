/** The apps whose copies are measured. Each is one container with its data in `/data`. */
import type { HomeHost } from "../../lab/support/home_server/home_host.ts";
import { loadToolsImage, TOOLS_IMAGE } from "../../lab/support/home_server/images.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../../lab/support/postgres_image.ts";

/** The scripts run in the container. */
export interface App {
  readonly title: string;
  readonly image: string;
  readonly loadImage: (host: HomeHost) => Promise<void>;
  readonly user: string;
  /** About the room that its data takes. */
  readonly mib: number;
  /** Creates the data, and starts the app's own writer if it has one. */
  readonly fill: string;
  /** Makes the changes of a minute. Absent if the app writes all the time. */
  readonly change?: string;
}

const TOOLS = { image: TOOLS_IMAGE, loadImage: loadToolsImage, user: "0" };

/** Each row fills one page of 8 KiB. */
const ROWS_PER_MIB = 128;
const CHANGED_MIB = 3;

const COMMITS_PER_SECOND = 4;

/** It is written all the time, so every freeze finds it changed. */
export function sqliteFile(mib: number, everySeconds: number): App {
  const rows = mib * ROWS_PER_MIB;
  const rowsPerCommit = Math.ceil(CHANGED_MIB * ROWS_PER_MIB / everySeconds / COMMITS_PER_SECOND);
  const numbersUpTo = (last: number) =>
    `WITH RECURSIVE numbers(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM numbers WHERE n < ${last})`;
  return {
    ...TOOLS,
    title: `one SQLite file of ${mib} MiB; ${CHANGED_MIB} MiB change`,
    mib,
    fill: `sqlite3 /data/db 'PRAGMA page_size = 8192;
      CREATE TABLE pages (id INTEGER PRIMARY KEY, content BLOB);
      ${numbersUpTo(rows)} INSERT INTO pages SELECT n, randomblob(7000) FROM numbers'
      while busybox sleep ${1 / COMMITS_PER_SECOND}; do echo '${numbersUpTo(rowsPerCommit)}
        UPDATE pages SET content = randomblob(7000)
        WHERE id IN (SELECT 1 + abs(random()) % ${rows} FROM numbers);'
      done 2>/dev/null | sqlite3 /data/db >/dev/null 2>&1 &`,
  };
}

const FILES_PER_FOLDER = 200;
/** A file of 1 KiB takes one block. */
const FILES_PER_MIB = 256;

export function manyFiles(count: number): App {
  return {
    ...TOOLS,
    title: `${count} files; one changes`,
    mib: Math.ceil(count / FILES_PER_MIB),
    fill: `perl -e 'open(my $random, "<", "/dev/urandom") or die $!;
      for my $number (0 .. ${count - 1}) {
        my $folder = "/data/" . int($number / ${FILES_PER_FOLDER});
        mkdir $folder unless -d $folder;
        read($random, my $content, 1024);
        open(my $file, ">", "$folder/$number") or die $!;
        print $file $content;
      }'`,
    change: "dd if=/dev/urandom of=/data/0/0 bs=1024 count=1",
  };
}

const PSQL = "/pg/psql -XqtA -v ON_ERROR_STOP=1 -h /tmp";
/** Each commit writes 1 KiB, and the server then rests for 10 ms. */
const COMMIT = "INSERT INTO load VALUES (repeat(md5(random()::text), 32)); SELECT pg_sleep(0.01);";

export const POSTGRES: App = {
  title: "a small PostgreSQL under writes",
  image: POSTGRES_IMAGE,
  loadImage: (host) => loadPostgresImage([host.labHost]),
  user: "999",
  mib: 100,
  fill: `/pg/initdb -D /data/db -A trust --no-locale --no-sync
    /pg/postgres -D /data/db -k /tmp >/dev/null 2>&1 &
    until ${PSQL} -c 'CREATE TABLE load (filler text)'; do sleep 0.2; done
    busybox yes '${COMMIT}' | ${PSQL} >/dev/null 2>&1 &`,
};
