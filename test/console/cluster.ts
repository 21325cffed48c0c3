// SPDX-License-Identifier: Apache-2.0
/** Three servers and a follower, for the tests and pictures of the console. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext } from "node:test";
import type { StagesRequest } from "../../src/state/revision/documents.ts";
import { NASTY } from "../support/browser.ts";
import { makeSubscriber } from "../support/cluster/follow.ts";
import { createCluster, isWhole } from "../support/cluster.ts";
import { countryMmdb, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { freePort } from "../support/ports.ts";

export const TOKEN = "an-admin-token-of-this-test";
export const NAMES = ["ns1", "ns2", "ns3", "edge1"];
export const STAGED = { stages: [20, 60, 100], stageSecs: 3600 };

/** The files of a revision in which `www` and `mail` have these last bytes. */
export function filesOf(www: number, mail: number, more = ""): Record<string, string> {
  const config = [
    "pops:",
    "  fra: { latitude: 50.11, longitude: 8.68 }",
    "maps:",
    "  world: { country: country.mmdb, default: EU }",
    "pools:",
    "  web:",
    "    endpoints:",
    `      fra1: { pop: fra, v4: 192.0.2.${www}${more} }`,
    "policies:",
    "  www: { pools: [web], ttlSecs: 60 }",
    "zones:",
    "  example.org:",
    "    file: example.org.zone",
    "    steer: { www: www }",
  ];
  return {
    "azimuth.yaml": `${config.join("\n")}\n`,
    "example.org.zone": zoneText(1, "@ MX 10 mail", `mail A 192.0.2.${mail}`, `; ${NASTY}`),
  };
}

/** With an etcd there are two servers and no follower. */
export async function startCluster(t: TestContext, etcd?: string) {
  const names = etcd === undefined ? NAMES : NAMES.slice(0, 2);
  const ports = new Map<string, number>();
  for (const name of NAMES) ports.set(name, await freePort());
  const cluster = await createCluster(
    {
      folder: mkdtempSync(join(tmpdir(), "azimuth-console-")),
      names: names.slice(0, 3),
      etcd,
      profile: "wan",
      api: (name) => `127.0.0.1:${ports.get(name)}`,
      more: () => [
        'resolvers: ["127.0.0.1:9"]',
        `apiAccess: { loopbackRole: operate, tokens: { ops: { role: admin, sha256: "${hash("sha256", TOKEN)}" } } }`,
      ],
    },
    ["edge1"],
  );
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "edge1", { follow: ["ns1", "ns2"] });
  for (const name of names) {
    writeFileSync(
      join(cluster.folder(name), "country.mmdb"),
      countryMmdb({ "44.0.0.0/8": "DE", "2a00::/16": "DE" }, Math.floor(Date.now() / 1000)),
    );
    cluster.start(name);
  }
  for (const name of ["ns1", "ns2"])
    await cluster.until(name, (fleet) => (etcd ? fleet.trouble === "" : isWhole(fleet)));
  const dig = async (name: string, owner: string, subnet?: string) =>
    (await ask({ host: "127.0.0.1", port: cluster.port(name) }, owner, "A", subnet)).join();
  return {
    ...cluster,
    url: (name: string) => `http://127.0.0.1:${ports.get(name)}`,
    /** As another admin. */
    async apply(texts: Record<string, string>, reason: string, staged?: StagesRequest) {
      const contents = Object.values(texts).map((text) => Buffer.from(text));
      const files = Object.keys(texts).map(
        (path, i) => [path, hash("sha256", contents[i])] as const,
      );
      const base =
        (await cluster.ask("ns2", { kind: "files", revision: null })).revision?.number ?? 0;
      const change = { base, author: "deploy", reason, files, contents, staged };
      assert.equal((await cluster.ask("ns2", { kind: "change", ...change })).kind, "accepted");
    },
    /** Waits until so many of 50 networks get this address, on a server and on the follower. */
    async untilShare(address: string, least: number, most: number) {
      for (const name of ["ns2", ...names.slice(3)]) {
        await until(`${name} gives ${address} to ${least} to ${most} networks`, async () => {
          let count = 0;
          for (let i = 0; i < 50; i += 1)
            count += Number((await dig(name, "www.example.org", `44.${i}.7.0/24`)) === address);
          return count >= least && count <= most;
        });
      }
    },
    async untilMail(address: string) {
      for (const name of ["ns2", ...names.slice(3)])
        await until(address, async () => (await dig(name, "mail.example.org")) === address);
    },
  };
}

export type Cluster = Awaited<ReturnType<typeof startCluster>>;
