import assert from "node:assert/strict";
import { withDomainChange } from "./with_domain.ts";

const WEB =
  `services:\n  web:\n    user: 0440 # mine\n    networks:\n      back:\n    ports: ["1:2"]\n`;
const added = (text: string) => changed(text, ADDED);
const changed = (text: string, change: Parameters<typeof withDomainChange>[2]) =>
  withDomainChange([text], "web", change)[0];
const ADDED = { Entry: "b.lan:81", Domains: "a.lan b.lan:81" };
const fileWithDomains = (texts: string[], service: string) =>
  withDomainChange(texts, service, ADDED).findIndex((text, i) => text !== texts[i]);

Deno.test("a domain joins the labels in each form, and the rest of the file stays", () => {
  assert.equal(added(WEB), `${WEB}    deploy:\n      labels:\n        fleet.domain: b.lan:81\n`);
  for (const labels of ["[fleet.domain=a.lan]", "{io.fleet.domain: a.lan}"]) {
    const text = `${WEB}    deploy: {labels: ${labels}}\n`;
    assert.equal(added(text), text.replace("a.lan", "a.lan b.lan:81"));
  }
});

Deno.test("a domain joins x-domains, which a label would replace", () => {
  for (const names of ["a.lan", "[a.lan]"]) {
    assert.equal(
      added(`${WEB}    x-domains: ${names}\n`),
      `${WEB}    x-domains: [a.lan, b.lan:81]\n`,
    );
  }
});

Deno.test("a file keeps its indentation and its variables", () => {
  const text = "services:\n    web:\n        x-domains:\n            - ${HOST:-a.lan}\n";
  assert.equal(added(text), `${text}            - b.lan:81\n`);
});

Deno.test("of several files, the one whose domains count is changed", () => {
  const listed = `${WEB}    x-domains: a.lan\n`;
  assert.equal(fileWithDomains([WEB, WEB], "web"), 0);
  assert.equal(fileWithDomains(["services: {db: {}}", WEB], "web"), 1);
  assert.equal(fileWithDomains([listed, listed, WEB], "web"), 1);
  assert.equal(fileWithDomains([added(WEB)!, listed], "web"), 0);
});

Deno.test("shared and inherited settings are left to the person", () => {
  for (const line of ["<<: *all", "deploy: *deploy", "deploy: &own {}", "extends: db"]) {
    const text = `x-all: &all {deploy: &deploy {replicas: 2}}\n${WEB}    ${line}\n`;
    assert.throws(() => added(text), /edit the app/, line);
  }
});

const FORMS = [
  "x-domains: [a.lan, B.lan:81]",
  "deploy: {labels: [fleet.domain=a.lan B.lan:81]}",
  "deploy: {labels: {io.fleet.domain: a.lan B.lan:81}}",
].map((line) => `${WEB}    ${line}\n`);

Deno.test("a domain is changed or removed in each form, and the others stay", () => {
  for (const text of FORMS) {
    const renamed = changed(text, { Former: "b.lan", Entry: "c.lan", Domains: "a.lan c.lan" });
    assert.equal(renamed, text.replace("B.lan:81", "c.lan"));
    const removed = changed(text, { Former: "b.lan", Domains: "a.lan" });
    assert.equal(removed, text.replace(/,? B.lan:81/, ""));
  }
  const variable = `${WEB}    x-domains: \${HOST}\n`;
  assert.throws(() => changed(variable, { Former: "a.lan", Domains: "" }), /edit the app/);
});

Deno.test("a login is written with each $ twice, ends by name, and goes with the last domain", () => {
  const text = `${WEB}    x-domains: a.lan\n`;
  const logins = `${text}    deploy:\n      labels:\n        fleet.domain.logins: `;
  const guarded = changed(text, { Domains: "a.lan", Logins: "ann:$6$salt$hash" })!;
  assert.equal(guarded, `${logins}ann:$$6$$salt$$hash\n`);
  assert.equal(changed(guarded, { Domains: "a.lan", Logins: "" }), `${logins}""\n`);
  assert.doesNotMatch(changed(guarded, { Former: "a.lan", Domains: "" })!, /domain/);
});
