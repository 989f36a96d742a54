import assert from "node:assert/strict";
import { isLogin } from "@/src/model/domains/domain_logins.ts";
import { loginHash } from "./login_hash.handlers.ts";

Deno.test("a hash is that of openssl passwd -6, also of a password beyond one block", async () => {
  assert.equal(
    await loginHash("a long password", "0123456789abcdef"),
    "$6$0123456789abcdef$cScPw9NDaQMqSApUlr25Sa2qJ0ILzTdhri3Z5eaEp6U4edweED6mQzOG15Wi2/EdDr358lSaby2j6OBtQjDFb1",
  );
  assert.equal(
    await loginHash("Grüße ".repeat(10), "salt./"),
    "$6$salt./$KGBraO0oVSJToXjg59RQmulNbsOauei9R46A/76HhU1u5t9d4nJ.ccWaJnBQdEjJZ9yCciuXiYxyMPTIJwiRY.",
  );
});

Deno.test("each hash has a salt of its own, and the proxy takes it", async () => {
  const [first, second] = [await loginHash("password"), await loginHash("password")];
  assert.notEqual(first, second);
  assert.ok(isLogin(`ann:${first}`));
});
