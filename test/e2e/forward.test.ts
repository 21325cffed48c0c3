// SPDX-License-Identifier: Apache-2.0
/** Forwarded zones in front of unbound and BIND, which hang and recover. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../support/daemon-client.ts";
import { freeze } from "../support/freeze.ts";
import { noResolvers, type ResolverKind, startResolver } from "../support/peers/resolvers.ts";
import { freePort } from "../support/ports.ts";

const BIG = Array.from({ length: 60 }, (_, i) => `big.corp.example. 60 A 10.0.0.${i + 1}`);

async function start(t: TestContext) {
  const ports = { unbound: await freePort(), bind: await freePort() };
  const site = createSite(t, {
    zones: {
      "corp.example": { forward: [`127.0.0.1:${ports.bind}`, `127.0.0.1:${ports.unbound}`] },
      "closed.example": { forward: [`127.0.0.1:${ports.bind}`], allowForward: ["192.0.2.0/24"] },
      "example.org": { file: "example.org.zone" },
    },
  });
  site.write("example.org.zone", zoneText(1, "www A 192.0.2.1"));
  const resolver = async (kind: ResolverKind) => {
    const records = [`who.corp.example. 0 TXT ${kind}`, `old.corp.example. 1 TXT ${kind}`, ...BIG];
    const started = await startResolver(kind, site.path(kind), ports[kind], records);
    site.atEnd(started.stop);
    return started;
  };
  const resolvers = { bind: await resolver("bind"), unbound: await resolver("unbound") };
  return { site, resolvers, ...(await startTestDaemon(site)) };
}

test("the first resolver that works answers; a hanging one blocks no other query", {
  skip: noResolvers,
}, async (t) => {
  const { v4, resolvers, api, metrics } = await start(t);
  const who = () => ask(v4, "who.corp.example", "TXT");
  assert.equal((await who()).length, 1, "the very first query is answered");
  // On a busy machine the first one may be so slow that the second is asked as well.
  await until("BIND answers", async () => (await who())[0] === '"bind"');
  assert.deepEqual(await ask(v4, "www.example.org"), ["192.0.2.1"]);

  const { message } = await askUdp(v4, { name: "WHO.corp.example", type: "TXT", rd: true });
  assert.deepEqual([message.aa, message.ra, message.rd], [false, true, true]);
  const missing = await askUdp(v4, { name: "no.corp.example", type: "A" });
  assert.deepEqual([missing.message.rcode, missing.message.authorities.length], [3, 1]);
  const refused = await askUdp(v4, { name: "www.closed.example", type: "A" });
  assert.equal(refused.message.rcode, 5);

  // More than a datagram: the resolver is asked over TCP, and so is the server.
  const big = { name: "big.corp.example", type: "A" };
  assert.equal((await askUdp(v4, big)).message.tc, true);
  const stream = await openStream(v4);
  stream.socket.write(frame(big));
  const [whole] = await stream.got(1);
  assert.equal(whole!.answers.length, BIG.length);
  stream.socket.destroy();

  t.after(() => resolvers.bind.child.kill("SIGCONT"));
  await freeze(resolvers.bind.child.pid!);
  assert.deepEqual(await who(), ['"unbound"']);
  resolvers.bind.child.kill("SIGCONT");
  await until("BIND answers again", async () => (await who())[0] === '"bind"');

  const status = (await api("/api/v1/status")).body;
  assert.deepEqual(
    status.upstreams.map(({ state }: { state: string }) => state),
    ["closed", "closed"],
  );
  const counted = await metrics();
  assert.equal(counted.get('azimuth_forwarded_total{result="refused"}'), 1);
  assert.ok(counted.get('azimuth_forwarded_total{result="asked"}')! > 3);
  assert.equal((await api("/api/v1/zones/corp.example")).body.source, "forward");

  const { replyText } = (await api("/api/v1/explain?name=who.corp.example&type=TXT")).body;
  assert.match(replyText, /forwarded to 127\.0\.0\.1:/);

  // Without any, an answer whose TTL has passed is better than none.
  assert.equal((await ask(v4, "old.corp.example", "TXT")).length, 1);
  await Promise.all([resolvers.bind.stop(), resolvers.unbound.stop()]);
  const failed = await askUdp(v4, { name: "new.corp.example", type: "TXT" });
  assert.equal(failed.message.rcode, 2);
  await until("the TTL has passed", async () => {
    const { message: old } = await askUdp(v4, { name: "old.corp.example", type: "TXT" });
    return old.answers[0]!.ttl === 30;
  });
});
