import assert from "node:assert/strict";
import { fileWithDomains, withDomain } from "./with_domain.ts";

const WEB =
  `services:\n  web:\n    user: 0440 # mine\n    networks:\n      back:\n    ports: ["1:2"]\n`;
const added = (text: string) => withDomain(text, "web", "b.lan:81");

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
  assert.equal(fileWithDomains([added(WEB), listed], "web"), 0);
});

Deno.test("shared and inherited settings are left to the person", () => {
  for (const line of ["<<: *all", "deploy: *deploy", "deploy: &own {}", "extends: db"]) {
    const text = `x-all: &all {deploy: &deploy {replicas: 2}}\n${WEB}    ${line}\n`;
    assert.throws(() => added(text), /edit the app/, line);
  }
});
