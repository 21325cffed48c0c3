// SPDX-License-Identifier: Apache-2.0
/** Whole servers and followers with one zone, whose records are changed by API and asked for by DNS. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type ClusterOptions, createCluster } from "../cluster.ts";
import { createSite, httpRequest, until, zoneText } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import { runVerb } from "../verbs.ts";
import { stateFolder } from "./follow.ts";

const SHARED = {
  pops: { fra: { latitude: 50, longitude: 8 }, ams: { latitude: 52, longitude: 5 } },
  pools: {
    web: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" }, b: { pop: "ams", v4: "192.0.2.2" } } },
  },
  maps: { world: { default: "EU" } },
  policies: { all: { pools: ["web"], answers: 2 } },
  zones: { "example.org": { file: "zone", steer: { www: "all" } } },
};

/** Builds a cluster with one zone, and helpers to change its records and query each server. */
export async function createRecordCluster(
  t: TestContext,
  options: Pick<ClusterOptions, "names" | "more" | "etcd" | "api">,
  others: readonly string[],
  settings: object = {},
) {
  const site = createSite(t, { ...SHARED, ...settings });
  const folder = site.path("servers");
  const cluster = await createCluster({ ...options, folder, profile: "wan" }, others);
  site.atEnd(cluster.endAll);
  const verb = (name: string, ...args: string[]) =>
    runVerb(site, ...args, "-c", cluster.config(name));
  const dig = (name: string, owner: string, type = "A") =>
    ask({ host: "127.0.0.1", port: cluster.port(name) }, `${owner}example.org.`, type);
  return {
    site,
    cluster,
    verb,
    /** Makes a revision whose zone has this serial and these lines. */
    async apply(name: string, serial: number, ...lines: string[]): Promise<void> {
      site.write("zone", zoneText(serial, ...lines));
      const done = await verb(name, "apply", "azimuth.yaml", "--yes");
      assert.equal(done.code, 0, done.out + done.err);
    },
    put(name: string, label: string, address: string) {
      const url = `http://localhost/api/v1/zones/example.org/records/${label}.example.org/A`;
      const socket = join(stateFolder(cluster, name), "control.sock");
      return httpRequest(url, "PUT", socket, { ttl: 60, data: [address] });
    },
    addressAt: async (name: string, label: string) => (await dig(name, `${label}.`)).join(),
    serialAt: async (name: string) => Number((await dig(name, "", "SOA"))[0]!.split(" ")[2]),
    /** Waits until these servers answer so, by label; "" for no address. */
    async serve(names: readonly string[], wanted: Readonly<Record<string, string>>): Promise<void> {
      for (const name of names) {
        for (const [label, address] of Object.entries(wanted)) {
          await until(`${name} answers ${label} with "${address}"`, async () => {
            return (await dig(name, `${label}.`)).join() === address;
          });
        }
      }
    },
  };
}
