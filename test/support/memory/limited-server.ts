// SPDX-License-Identifier: Apache-2.0
/** A real server in a cgroup, with a signed zone that the built-in map steers, and a client that keeps asking it. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { createSite, httpRequest, type Site, startProcess, until, zoneText } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import { tokensOf } from "../limited.ts";
import { freePort } from "../ports.ts";
import { type Cgroup, createCgroup } from "./cgroup.ts";

export const TRANSFER_KEY = {
  name: "transfer.",
  algorithm: "hmac-sha256",
  secret: Buffer.alloc(32, 7).toString("base64"),
};

const ACME_RIGHTS = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];

type Section = "node" | "keys" | "pops" | "pools" | "maps" | "policies" | "zones";

function createSections(port: number): Record<Section, Record<string, unknown>> {
  return {
    node: {
      listen: [`127.0.0.1:${port}`],
      log: { level: "info" },
      limits: {},
      watch: false,
      databases: { city: { file: "city.mmdb" } },
      apiAccess: { loopbackRole: "none", tokens: tokensOf({ acme: ACME_RIGHTS }) },
    },
    keys: { transfer: TRANSFER_KEY },
    pops: {
      fra: { latitude: 50.11, longitude: 8.68, country: "DE" },
      iad: { latitude: 38.95, longitude: -77.45, country: "US" },
    },
    pools: {
      www: {
        endpoints: {
          fra1: { pop: "fra", v4: "192.0.2.1" },
          iad1: { pop: "iad", v4: "198.51.100.1" },
        },
      },
    },
    maps: { world: { database: "builtin", default: "EU" } },
    policies: { www: { map: "world", pool: "www" } },
    zones: {
      "example.org": {
        file: "example.org.zone",
        dnssec: "on",
        steer: { www: { types: ["A"], policy: "www" } },
      },
    },
  };
}

export type LimitedServer = Awaited<ReturnType<typeof startLimitedServer>>;

/** For a nearly full server. With the flags of test/support/engine.ts, its heap gathers 100 MiB more garbage. */
export const AS_INSTALLED = { flags: [] } as const;

/** Starts a server in a cgroup with a memory limit, and waits until it serves the steered name. `prepare` may add files and change the configuration. */
export async function startLimitedServer(
  t: Pick<TestContext, "after">,
  limitMiB: number,
  prepare?: (sections: ReturnType<typeof createSections>, site: Site) => void,
  { flags }: { readonly flags?: readonly string[] } = {},
) {
  const address = { host: "127.0.0.1", port: await freePort() };
  const sections = createSections(address.port);
  const site = createSite(t, sections);
  site.write("example.org.zone", zoneText(1));
  prepare?.(sections, site);
  site.configure(sections);
  const cgroup = createCgroup(limitMiB);
  site.atEnd(() => until("the cgroup is empty", () => cgroup.remove() === undefined));

  const api = (method: string, path: string, document?: object) =>
    httpRequest(`http://localhost/api/v1${path}`, method, site.socket, document);
  const isServed = async (name: string, type = "A"): Promise<boolean> =>
    (await ask(address, name, type)).length > 0;
  const start = async () => {
    const running = await startProcess(site, 1, cgroup.under, flags);
    await until("the steered name is served", () => isServed("www.example.org."));
    return running;
  };

  const server = {
    site,
    cgroup,
    address,
    /** The configuration, which `reload` writes. */
    sections,
    process: await start(),
    api,
    isServed,
    reload() {
      site.configure(sections);
      return api("POST", "/reload");
    },
    async restart(signal: NodeJS.Signals): Promise<void> {
      server.process.child.kill(signal);
      await server.process.ended;
      server.process = await start();
    },
    /** The details of the trouble of this kind; null without it. */
    async findTrouble(kind: string): Promise<readonly string[] | null> {
      const { body } = await api("GET", "/troubles");
      return (
        body.troubles.find((trouble: { kind: string }) => trouble.kind === kind)?.details ?? null
      );
    },
  };
  return server;
}

/** Asks from a process of its own, since large inputs block this one. The result gives the lost queries. */
export async function keepAsking({ site, address }: LimitedServer): Promise<() => Promise<number>> {
  const program = join(import.meta.dirname, "../steady-client.ts");
  const target = `${address.host}:${address.port}`;
  const client = spawn(process.execPath, [program, "www.example.org.", target], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  site.atEnd(async () => client.kill());
  await once(client.stdout, "data");
  const output = text(client.stdout);

  return async () => {
    client.stdin.end();
    const result = await output;
    assert.notEqual(result, "", "the client has got a wrong answer");
    return JSON.parse(result)[0];
  };
}

/** No thread was restarted, and no process killed. */
export function assertUnharmed(log: string, cgroup: Cgroup): void {
  const at = log.search(/thread ended|memory has run out/);
  assert.equal(at, -1, log.slice(Math.max(0, at - 1500), at + 500));
  assert.equal(cgroup.kills(), 0);
}
