import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import { withFolder } from "../sqlite/test_support.ts";
import { stateFiles } from "./data_directory.ts";
import { sparedFiles } from "./spared_files.ts";

const parsers = { "a.json": JSON.parse, "a.key": JSON.parse };
const start = (folder: string) =>
  sparedFiles(stateFiles(folder), { folder, parsers, logger: silentLogger });
const namesIn = (folder: string) => [...Deno.readDirSync(folder)].map(({ name }) => name).sort();

Deno.test("a damaged file is set aside, and comes back as it was last written", () =>
  withFolder((folder) => {
    for (const text of ["1", "1234"]) start(folder).write("a.json", text);
    for (const damaged of ["garbage", "12", ""]) {
      Deno.writeTextFileSync(`${folder}/a.json`, damaged);
      assert.equal(start(folder).read("a.json"), "1234");
      assert.equal(Deno.readTextFileSync(`${folder}/a.json.damaged`), damaged);
    }
  }));

Deno.test("a spare follows the changes of an older version, and never replaces a sound file", () =>
  withFolder((folder) => {
    start(folder).write("a.json", "1");
    stateFiles(folder).write("a.json", "2");
    assert.equal(start(folder).read("a.json"), "2");
    Deno.writeTextFileSync(`${folder}/a.json`, "");
    assert.equal(start(folder).read("a.json"), "2");
  }));

Deno.test("no copy outlasts a removed key, but the spare of a lost one stays", () =>
  withFolder((folder) => {
    start(folder).write("a.key", "1234");
    Deno.truncateSync(`${folder}/a.key`, 3);
    start(folder).remove("a.key");
    assert.deepEqual(namesIn(folder), []);
    for (const name of ["a.key", "a.json"]) start(folder).write(name, "1234");
    stateFiles(folder).remove("a.key");
    start(folder);
    assert.ok(namesIn(folder).includes("a.key.spare"));
    stateFiles(folder).remove("a.json");
    start(folder);
    assert.deepEqual(namesIn(folder), []);
  }));
