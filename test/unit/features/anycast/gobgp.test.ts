// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createGobgp, hasOwnPath } from "../../../../src/features/anycast/gobgp.ts";
import { parseListen } from "../../../../src/state/config/listen.ts";

const PREFIXES = [
  { family: 4, text: "198.51.100.0/24" },
  { family: 6, text: "2001:db8:53::/48" },
] as const;

test("a GoBGP route counts only if it is local, not learned from another site", async () => {
  const own = '{"198.51.100.0/24":[{"best":true}]}';
  assert.equal(hasOwnPath(own, "198.51.100.0/24"), true);
  assert.equal(hasOwnPath("{}", "198.51.100.0/24"), false);
  const learned = '{"198.51.100.0/24":[{"source-id":"192.0.2.2","neighbor-ip":"192.0.2.2"}]}';
  assert.equal(hasOwnPath(learned, "198.51.100.0/24"), false);
  const ofVersion4 = '{"198.51.100.0/24":[{"peer-id":"192.0.2.2","peer-address":"192.0.2.2"}]}';
  assert.equal(hasOwnPath(ofVersion4, "198.51.100.0/24"), false);

  const calls: string[] = [];
  const [api] = parseListen("127.0.0.1:50051") as Exclude<ReturnType<typeof parseListen>, string>;
  const route = createGobgp({ api: api!, prefixes: PREFIXES }, async (command, args) => {
    calls.push([command, ...args].join(" "));
    return own;
  });
  assert.equal(await route.read(), "some");
  calls.length = 0;
  await route.set(false);
  assert.deepEqual(
    calls,
    PREFIXES.map(({ family, text }) => {
      const to = "gobgp --host 127.0.0.1 --port 50051";
      return `${to} global rib del --address-family ipv${family} ${text}`;
    }),
  );
});
