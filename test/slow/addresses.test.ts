// SPDX-License-Identifier: Apache-2.0
/** Addresses and interfaces come and go beside a running server, in a network namespace of its own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { askUdp, collect, frame, openStream, rdataOf } from "../support/daemon-client.ts";
import { isLong } from "../support/long.ts";
import { isAlone, netnsReason, runAlone } from "../support/netns.ts";

const QUERY = { name: "a.example.org", type: "A" };

const ip = (words: string): string => execFileSync("ip", words.split(" "), { encoding: "utf8" });

function createExample(t: TestContext, node: Record<string, unknown>) {
  const site = createSite(t, { node, zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  return site;
}

/** Waits until an address answers over UDP and TCP. */
async function untilServed(host: string): Promise<void> {
  await until(`${host} answers`, async () => {
    const stream = await openStream({ host, port: 53 });
    stream.socket.write(frame(QUERY));
    const [reply] = await stream.got(1).finally(() => stream.socket.destroy());
    const { message } = await askUdp({ host, port: 53 }, QUERY, 1);
    return rdataOf([...reply!.answers, ...message.answers]).join() === "192.0.2.10,192.0.2.10";
  });
}

const warnings = async ({ api }: TestDaemon): Promise<string> =>
  (await api("/readyz")).body.warnings.join("\n");
const listed = async ({ api }: TestDaemon, address: string): Promise<boolean> =>
  (await api("/api/v1/status")).body.listen.includes(address);

/** Checks that a wildcard listener follows added and removed addresses, also after threads die. */
async function followsWildcard(t: TestContext, pump: string): Promise<void> {
  // Without its peer the interface has no carrier, and an IPv6 address stays tentative.
  ip("link add near type veth peer name far");
  t.after(() => ip("link delete near"));
  ip("link set near up");
  for (const one of ["192.0.2.53/24", "192.0.2.54/24", "2001:db8::53/64"]) {
    ip(`address add ${one} dev near`);
  }
  const resolver = createSocket("udp4");
  await new Promise<void>((resolve) => resolver.bind(53, "192.0.2.54", resolve));
  resolver.unref();
  const server = await startTestDaemon(createExample(t, { listen: ["*:53"], workers: 2, pump }));
  await untilServed("192.0.2.53");
  assert.match(await warnings(server), /\[2001:db8::53\]:53 .* does not have the address/);
  assert.match(await warnings(server), /192\.0\.2\.54:53 .* another program/);

  resolver.close();
  ip("link set far up");
  for (const host of ["192.0.2.54", "2001:db8::53"]) await untilServed(host);
  await until("nothing is missing", async () => !/cannot listen/.test(await warnings(server)));

  ip("address add 2001:db8::54/64 dev far nodad");
  await untilServed("2001:db8::54");
  ip("address delete 192.0.2.54/24 dev near");
  await until("it is not listed", async () => !(await listed(server, "192.0.2.54:53")));
  for (const name of ["udp-0", "udp-1", "stream-0"])
    await server.daemon.threads.get(name)!.terminate();
  await untilServed("192.0.2.53");
  ip("address add 192.0.2.54/24 dev near");
  await untilServed("192.0.2.54");

  // More than the native pump has room for.
  for (let n = 100; n < 170; n += 1) ip(`address add 192.0.2.${n}/24 dev near`);
  for (const host of ["192.0.2.100", "192.0.2.169"]) await untilServed(host);
  await server.daemon.threads.get("udp-0")!.terminate();
  await until("the thread is back", async () => {
    const { threads } = (await server.api("/api/v1/status")).body;
    return threads.every(({ state }: { state: string }) => state === "running");
  });
}

if (!isAlone) {
  test("the server follows addresses that are added and removed", {
    skip: netnsReason(),
  }, async (t) => {
    const { code, text } = await runAlone(t, import.meta.filename, []);
    assert.equal(code, 0, text);
  });
} else {
  for (const pump of isLong ? ["auto", "dgram"] : ["auto"]) {
    test(`a wildcard listener follows the machine's addresses, with pump ${pump}`, (t) =>
      followsWildcard(t, pump));
  }

  test("an address that failed duplicate address detection does not prevent the start", async (t) => {
    ip("link add near type veth peer name far");
    t.after(() => ip("link delete near"));
    for (const name of ["near", "far"]) ip(`link set ${name} up`);
    ip("address add 2001:db8::53/64 dev far nodad");
    ip("address add 2001:db8::53/64 dev near");
    await until("the check has failed", () => ip("address show near").includes("dadfailed"));
    ip("address delete 2001:db8::53/64 dev far");
    const server = await startTestDaemon(createExample(t, { listen: ["*:53"] }));
    await untilServed("127.0.0.1");
    assert.match(await warnings(server), /\[2001:db8::53\]:53/);
  });

  test("a configured address and a certificate are served once they exist", async (t) => {
    const site = createExample(t, { listen: ["127.0.0.1:53"] });
    await (await startTestDaemon(site)).stop();
    const tls = { certificate: "c.pem", key: "k.pem", listen: ["198.51.100.53:853"] };
    site.configure({
      node: { listen: ["127.0.0.1:53", "198.51.100.53:53"], tls },
      zones: { "example.org": { file: "example.org.zone" } },
    });
    const server = await startTestDaemon(site);
    assert.match(await warnings(server), /198\.51\.100\.53:53.*\n.*TLS and HTTPS are not served/);
    ip("address add 198.51.100.53/32 dev lo");
    const { certificate, key } = makeSelfSigned(["ns1.example.org"]);
    site.replace("c.pem", certificate);
    site.replace("k.pem", key);
    await untilServed("198.51.100.53");
    await until("TLS answers", async () => {
      const where = { host: "198.51.100.53", port: 853, servername: "ns1.example.org" };
      const socket = connect({ ...where, ca: certificate });
      await new Promise((resolve, reject) =>
        socket.on("secureConnect", resolve).on("error", reject),
      );
      const stream = collect(socket);
      socket.write(frame(QUERY));
      return (await stream.got(1).finally(() => socket.destroy())).length === 1;
    });
    await until("nothing is missing", async () => !/listen|TLS/.test(await warnings(server)));
  });
}
