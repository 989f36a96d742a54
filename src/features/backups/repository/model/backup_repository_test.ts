import assert from "node:assert/strict";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";

Deno.test("the whole password in a repository's address is hidden, also with an @ in it", () => {
  for (
    const [url, shown] of [
      ["rest:https://ann:first@second@backup.example/x", "rest:https://ann:***@backup.example/x"],
      [
        "rest:https://ann@example:secret@backup.example/",
        "rest:https://ann@example:***@backup.example/",
      ],
      ["rest:https://backup.example:8000/ann@home", "rest:https://backup.example:8000/ann@home"],
      ["sftp:ann@h1:/backup", "sftp:ann@h1:/backup"],
    ] as const
  ) assert.equal(shownUrl(url), shown);
});
