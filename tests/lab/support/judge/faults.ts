/** Differences that are faults of fleet. Remove an entry with its mend. */
import {
  at,
  fails,
  had,
  hasFlag,
  isCount,
  isDbTouched,
  isFor,
  isReplaced,
  succeeds,
  wasRunning,
} from "./known.ts";
import type { Known } from "./known.ts";

export const FAULTS: readonly Known[] = [
  {
    name: "stop and start lose a container and its files",
    example: "add web; compose up -d; compose stop; compose start",
    explains: (d) => isReplaced(d) && at(d, "start") && !wasRunning(d),
  },
  {
    name: "restart loses a container and its files",
    example: "add web; compose up -d; compose restart",
    explains: (d) =>
      isReplaced(d) && at(d, "restart") &&
      (isFor(d, d.service) || isFor(d, "db") && had(d, "restarts-with-db")),
  },
  {
    name: "up and run replace a container that has stopped",
    example: "add web; compose up -d; finish web; compose up -d",
    explains: (d) => isReplaced(d) && at(d, "up", "run") && !wasRunning(d),
  },
  {
    name: "up replaces a container that only has to restart with its dependency",
    example: "add db; add web restarts-with-db; compose up -d; add db variable; compose up -d",
    explains: (d) =>
      isReplaced(d) && at(d, "up") && had(d, "restarts-with-db") &&
      (isDbTouched(d) || hasFlag(d, "--force-recreate")),
  },
  {
    name: "cp fails on a stopped service",
    example: "add web; compose up -d; compose stop; compose cp web:/etc/group .",
    explains: (d) =>
      fails(d) && at(d, "cp") && /is stopped and has no container/.test(d.said.fleet),
  },
  {
    name: "a failed post_start hook ends the container",
    example: "add web failing-hook; compose up -d",
    explains: (d) =>
      (isCount(d) || succeeds(d)) && /hook exited with status 1/.test(d.said.compose),
  },
  {
    name: "create is missing",
    example: "add web; compose create",
    explains: (d) => fails(d) && at(d, "create"),
  },
  {
    name: "up fails if services come to need one node, and their data is on two",
    hosts: 2,
    example: "add db volume; add web volume; compose up -d; add web network-of-db; compose up -d",
    explains: (d) => fails(d) && /its volumes are on different nodes/.test(d.said.fleet),
  },
];
