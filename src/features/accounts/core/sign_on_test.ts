import { equal, throws } from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import { clusterOf } from "@/src/model/view.ts";
import { setSignOn } from "./sign_on.ts";
import type { SignOn } from "@/src/model/access/sign_on.ts";

const PROVIDER: SignOn = {
  Name: "Example",
  Issuer: "https://id.example.com",
  ClientID: "fleet",
  ClientSecret: "secret",
};

Deno.test("sign-on: the client secret is kept until the provider's address changes", () => {
  const context = controlContext();
  context.tx.create("cluster", { ID: "c", Spec: {} } as unknown as Cluster);
  const set = (change: Partial<SignOn> = {}) => {
    const { ClientSecret: _, ...rest } = PROVIDER;
    setSignOn(context, { signOn: { ...rest, ...change } });
    return clusterOf(context.tx)?.SignOn?.ClientSecret;
  };
  throws(() => setSignOn(context, {}), /not set up/);
  equal(set({ ClientSecret: "secret" }), "secret");
  equal(set({ Name: "Other" }), "secret");
  equal(set({ Issuer: "https://evil.example.com" }), undefined);
  for (
    const [change, why] of [
      [{ Issuer: "http://id.example.com" }, /is not an issuer/],
      [{ Issuer: "id.example.com" }, /is not an issuer/],
      [{ ClientID: "" }, /client id/],
      [{ Rules: [{ Value: "ops", Role: "administrator" }] }, /rules need a claim/],
      [{ Claim: "groups", Rules: [{ Value: "web", Role: "deployer" }] }, /add its stacks/],
      [
        { Claim: "groups", Rules: [{ Value: "ops", Role: "administrator", Stacks: ["shop"] }] },
        /an administrator has all stacks/,
      ],
      [
        { Claim: "groups", Rules: [{ Value: "web", Role: "deployer", Stacks: ["shop.*"] }] },
        /"shop\.\*" is not a stack name/,
      ],
    ] as const
  ) throws(() => set(change), why);
  setSignOn(context, {});
  equal(clusterOf(context.tx)?.SignOn, undefined);
});
