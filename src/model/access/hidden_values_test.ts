import assert from "node:assert/strict";
import { hideSecretVariables, SECRET_ENV_LABEL } from "./hidden_values.ts";
import process from "node:process";

Deno.test("the names of secret variables are not searched once for each variable", () => {
  const names = Array.from({ length: 100_000 }, (_, i) => `V${i}`);
  const container = {
    Labels: { [SECRET_ENV_LABEL]: names.join() },
    Env: [...names.map((name) => `${name}=x`), "V=x"],
  };
  const before = process.cpuUsage();
  const { Env = [] } = hideSecretVariables({ ContainerSpec: container }).ContainerSpec!;
  // A search for each variable takes a minute.
  assert.ok(process.cpuUsage(before).user < 5e6);
  assert.deepEqual(Env.slice(-2), ["V99999=(hidden)", "V=x"]);
});
