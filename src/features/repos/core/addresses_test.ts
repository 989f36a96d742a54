import assert from "node:assert/strict";
import { submoduleUrl } from "./addresses.ts";

Deno.test("a submodule is fetched in the way that fleet has a login for", () => {
  const [web, ssh] = ["https://a.test:3000/gitea/ann/home.git", "git@a.test:ann/home.git"];
  for (
    const [parent, written, expected] of [
      [web, "../lib.git", "https://a.test:3000/gitea/ann/lib.git"],
      [web, "../../../../../b.test/lib", "https://a.test:3000/b.test/lib"],
      [web, "ssh://git@a.test:2222/ann/lib", "https://a.test:3000/gitea/ann/lib"],
      [ssh, "../../bob/lib", "git@a.test:bob/lib"],
      [ssh, "git@b.test:bob/lib", "https://b.test/bob/lib"],
    ] as const
  ) assert.equal(submoduleUrl(parent, written), expected);
  for (const written of ["/srv/a", "file:///srv/a", "ext::sh", "-u:x", "https://a:pw@b.test/c"]) {
    assert.throws(() => submoduleUrl(web, written), /its address must be like/);
  }
});
