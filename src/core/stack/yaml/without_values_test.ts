import assert from "node:assert/strict";
import { messageOf } from "../../../base/errors.ts";
import { parseDotEnv, parseEnvFile } from "../variables/env_file.ts";
import { load, web } from "../test_support.ts";
import { withoutValues } from "./without_values.ts";

const errorOf = (lines: string) =>
  load(web(`    ${lines}`), { variables: { A: "hunter2" } }).then(() => "", messageOf);

Deno.test("an error in a file of variables names the line, and never quotes it", () => {
  const isDiscreet = ({ message }: Error) => /^e:1: /.test(message) && !/hunter2/.test(message);
  for (const line of ["PASS hunter2", "=hunter2", "hunter2!", "A=hunter2${", "A=${B?hunter2}"]) {
    assert.throws(() => parseDotEnv("e", line, () => undefined), isDiscreet, line);
  }
  assert.throws(() => parseEnvFile("e", "PASS hunter2", () => undefined), isDiscreet);
});

Deno.test("errors do not quote commands, variables and broken YAML", async () => {
  const mistakes = [
    "environment: {A: 'hunter2${'}",
    "environment: [=hunter2]",
    "environment: A=hunter2",
    "command: login 'hunter2",
    "user: *hunter2",
    "user: |hunter2",
    "user: !a!hunter2 x",
    "user: ${B:?$A}",
  ];
  for (const line of mistakes) assert.match(await errorOf(line), /^a\.yml:4:(?!.*hunter2)/s);
});

Deno.test("no error or note quotes the value of a variable, or a part of it", async () => {
  assert.equal(
    await errorOf(`stop_grace_period: 'a"$A"b'`),
    'a.yml:4:5: services.web.stop_grace_period: invalid duration "…": write it like 10s, 1m30s, 2h or 30d (the value uses ${A})',
  );
  const variables = { A: "hun:ter2", B: "/hunter2" };
  const mistakes = ["init: $A", "ports: [80, $A]", "volumes: [/a:$B, /b:$B]", "networks: [$A]"];
  for (const line of mistakes) {
    const message = await load(web(`    ${line}`), { variables }).then(() => "", messageOf);
    assert.match(message, /^a\.yml:\d(?!.*(hun|ter2)).*the value uses \$\{[AB]\}/s);
  }
  const { remarks } = await load(web("    depends_on: [$A]"), { variables });
  assert.match(remarks.notes.join(), /^a\.yml:\d(?!.*ter2)/s);
  assert.match(await errorOf("user: $A\n    init: maybe"), /must be true or false, not maybe$/);
});

Deno.test("an error for other readers keeps its place and advice, and loses the value", async () => {
  assert.equal(
    withoutValues(await errorOf(`stop_grace_period: 'a"hunter2"b'`)),
    'a.yml:4:5: services.web.stop_grace_period: invalid duration "…": write it like 10s, 1m30s, 2h or 30d',
  );
  assert.match(withoutValues(await errorOf("init: hunter2")), /init: must be true or false$/);
  const unquoted = [
    "extends: $A",
    "volumes: [/a:$A]",
    "volumes: [/a:/$A, /b:/$A]",
    "deploy: {placement: {constraints: [$A!==a]}}",
    "hostname: '{{.$A}}'",
    "ports: [7654321]",
  ];
  for (const line of unquoted) {
    assert.match(
      withoutValues(await errorOf(line.replaceAll("$A", "hunter2"))),
      /^a\.yml:\d(?!.*(hunter2|7654321))/s,
    );
  }
});
