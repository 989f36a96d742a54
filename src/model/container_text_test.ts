import assert from "node:assert/strict";
import { secretValues, shownText } from "./container_text.ts";
import { SECRET_ENV_LABEL } from "./hidden_values.ts";

const END = { maxChars: 200, keep: "end" } as const;

Deno.test("a container's text loses its secrets in every usual form", () => {
  const env = ["DB_PASSWORD=p@ss word", "MARKED=marked", "URL=pg://u:inurl@db", "HOST=database"];
  const secrets = [
    ...secretValues(env, { [SECRET_ENV_LABEL]: "MARKED" }),
    "from-a-file\n",
    'user = ann\npin = "864213"\n',
  ];
  const shown = {
    "bad p@ss word for database": "bad (hidden) for database",
    "?password=p%40ss%20word": "?password=(hidden)",
    "marked, inurl,\nfrom-a-file, 864213": "(hidden), (hidden), (hidden), (hidden)",
    "redis://:unknown@cache:6379": "redis://:(hidden)@cache:6379",
  };
  for (const [text, expected] of Object.entries(shown)) {
    assert.equal(shownText(text, secrets, END), expected);
  }
});

Deno.test("a cut through a secret shows no part of it", () => {
  for (const secret of ["hunter2", crypto.getRandomValues(new Uint8Array(300)).toHex()]) {
    for (const keep of ["start", "end"] as const) {
      for (let maxChars = 3; maxChars <= Math.min(secret.length + 2, 200); maxChars++) {
        const shown = shownText(`<<${secret}>>`, [secret], { maxChars, keep });
        assert.match(shown, /^(<<)?\(hidden\)(>>)?$/);
      }
    }
  }
});
