import assert from "node:assert/strict";
import { secretValues, secretWords, shownText } from "./container_text.ts";
import { SECRET_ENV_LABEL } from "../access/hidden_values.ts";

const END = { maxChars: 200 } as const;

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

Deno.test("the password of a connection string is hidden, also if it is printed alone", () => {
  for (
    const value of [
      "jdbc:postgresql://db/app?user=app&password=ab/cd+ef12",
      "postgres://app:ab/cd+ef12@db/app",
      "Host=db;Password=ab/cd+ef12;Port=5432",
      "app:ab/cd+ef12@tcp(db:3306)/x",
    ]
  ) {
    assert.equal(shownText(value, [], END), value.replace("ab/cd+ef12", "(hidden)"));
    const secrets = secretValues([`DB=${value}`, "AUTH_ON=true", "KEYCLOAK_PORT=8080"], {});
    assert.equal(shownText("ab/cd+ef12 true 8080", secrets, END), "(hidden) true 8080");
  }
});

Deno.test("a cut through a secret shows no part of it", () => {
  for (const secret of ["hunter2", crypto.getRandomValues(new Uint8Array(300)).toHex()]) {
    for (let maxChars = 3; maxChars <= Math.min(secret.length + 2, 200); maxChars++) {
      const shown = shownText(`<<${secret}>>`, [secret], { maxChars });
      assert.match(shown, /^(<<)?\(hidden\)(>>)?$/);
    }
  }
});

Deno.test("an address loses its password behind a user with @, and a token in place of a user", () => {
  const shown = (text: string, ...secrets: string[]) => shownText(text, secrets, { maxChars: 300 });
  assert.equal(shown("smtp://me@a.test:hunter22@mail:587"), "smtp://me@a.test:(hidden)@mail:587");
  assert.equal(shown("https://0123456789abcdefgh@a.test/x"), "https://(hidden)@a.test/x");
  assert.equal(shown("ssh://git@a.test:22/x"), "ssh://git@a.test:22/x");
  for (const form of ["p%21a%28s%29s%2Aw+d", "p%21a%28s%29s%2Aw%20d"]) {
    assert.equal(shown(`got ${form}`, "p!a(s)s*w d"), "got (hidden)");
  }
});

Deno.test("a password is hidden outside the file or address that has it", () => {
  const files = [
    '{"user":"ann","password":"p@ss&word1","port":1}',
    "db:5432:app:ann:p@ss&word1\n",
    "requirepass p@ss&word1\n",
  ];
  const variables = [
    "NEO4J_AUTH=neo4j/p@ss&word1",
    "LDAP_BINDPW=p@ss&word1",
    "SLACK_WEBHOOK=https://a.test/p@ss&word1",
    "DB=pg://ann:p%40ss%26word1@db/app",
    "DB=host=db password='p@ss&word1'",
    "URL=http://a.test/?apikey=p%40ss%26word1&a=%",
  ];
  for (const given of [...files, ...variables]) {
    const secrets = files.includes(given) ? [given] : secretValues([given], {});
    assert.equal(shownText("bad p@ss&word1", secrets, END), "bad (hidden)", given);
  }
});

Deno.test("a secret is hidden in a log of JSON", () => {
  for (const form of ['a&b\\"c%', 'a\\u0026b\\"c%']) {
    assert.equal(shownText(`{"got":"${form}"}`, ['a&b"c%'], END), '{"got":"(hidden)"}');
  }
});

Deno.test("a generated value and a password in a command are hidden under any name", () => {
  const secrets = [
    ...secretValues(["DB_ROOT=k3x9ab7Qw2mZ81pLd", "DATA=/var/lib/postgresql16"], undefined),
    ...secretWords(["sh", "-c", "serve --requirepass 'swordfish' --api-key=sesame --key /a/key"]),
  ];
  assert.equal(
    shownText("k3x9ab7Qw2mZ81pLd swordfish sesame /a/key /var/lib/postgresql16", secrets, END),
    "(hidden) (hidden) (hidden) /a/key /var/lib/postgresql16",
  );
});
