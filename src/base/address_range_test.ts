import assert from "node:assert/strict";
import fc from "fast-check";
import { inRange, ipv6Text, parseAddress, sourceOf } from "./address_range.ts";

Deno.test("an IPv6 address is written in its shortest form, and read back", () => {
  const groups = fc.array(fc.constantFrom("0", "0", "1", "ab0"), { minLength: 8, maxLength: 8 });
  fc.assert(
    fc.property(groups, (groups) => {
      const { value } = parseAddress(groups.join(":"))!;
      const shortest = new URL(`http://[${groups.join(":")}]`).hostname.slice(1, -1);
      assert.equal(ipv6Text(value), shortest);
      assert.equal(parseAddress(shortest)?.value, value);
    }),
    { numRuns: 3_000 },
  );
});

Deno.test("a spelling that programs read differently is in no range", () => {
  assert.ok(inRange("10.0.0.1", "0.0.0.0/0"));
  for (const text of ["010.0.0.1", "0xa.0.0.1", "10.1", "167772161", "10.0.0.256", "::1"]) {
    assert.ok(!inRange(text, "0.0.0.0/0"), text);
  }
  for (const text of ["fe80::1%eth0", "1::2::3", "10.0.0.1"]) {
    assert.ok(!inRange(text, "::/0"), text);
  }
});

Deno.test("all addresses of an IPv6 /64 are one source", () => {
  const cases: [string, string][] = [
    ["10.1.2.3", "10.1.2.3"],
    ["::ffff:10.1.2.3", "10.1.2.3"],
    ["2001:db8:0:1:a:b:c:d", "2001:db8:0:1::/64"],
    ["2001:db8::1", "2001:db8::/64"],
    ["2001:DB8:0001::1:2", "2001:db8:1::/64"],
    ["fe80::1%eth0", "fe80::/64"],
    ["::1", "::/64"],
    ["1::2:3:4:5:6:7", "1:0:2:3::/64"],
  ];
  for (const [address, source] of cases) assert.equal(sourceOf(address), source, address);
});
