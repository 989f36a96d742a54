import assert from "node:assert/strict";
import { isLasting, isSecondWriter } from "./second_writer.ts";

Deno.test("only a lasting container of another program may write beside a task", () => {
  const beside = (own: string, other: string, lasts: boolean) => {
    const [[image = "", target = ""], [theirs = "", path = ""]] = [
      own.split(" "),
      other.split(" "),
    ];
    return !isSecondWriter({ image, target }, { image: theirs, target: path, isLasting: lasts });
  };
  assert.ok(beside("jellyfin /media", "sonarr /media", true));
  assert.ok(!beside("jellyfin /media", "busybox /media", false));
  assert.ok(!beside("localhost:5000/a/redis:7@sha256:0 /data", "redis:8 /x", true));
  assert.ok(!beside("postgres /var/lib/postgresql/data", "postgis /var/lib/postgresql", true));
  const around = (target: string) =>
    isSecondWriter({ image: "postgres", target: "/var/lib/postgresql/data" }, {
      ...{ image: "postgres", target, isLasting: false, isPart: true },
    });
  assert.deepEqual([around("/var/lib/postgresql"), around("/work")], [true, false]);
  assert.ok(isLasting({}, "always") && isLasting({ "com.docker.compose.oneoff": "False" }, "no"));
  assert.ok(!isLasting({ "com.docker.compose.oneoff": "True" }, ""));
});
