// SPDX-License-Identifier: Apache-2.0
/** Three servers and a follower with zones that take updates, and a watch on their serials. */
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { createCluster } from "../cluster.ts";
import { createSite, httpRequest } from "../daemon.ts";
import { runVerb } from "../verbs.ts";
import { type Dynamic, dynamicZone, UPDATE_SECRET } from "../zones/dynamic-zone.ts";
import { makeSubscriber, stateFolder } from "./follow.ts";

export const MEMBERS = ["ns1", "ns2", "ns3"];
export const SERVERS = [...MEMBERS, "edge"];

/** The zones `NAME.example`, in the files `NAME.zone`. */
export function sectionsOf(...names: readonly string[]) {
  const row = (name: string) => ({ file: `${name}.zone`, allowUpdate: [{ key: "k1" }] });
  return {
    keys: { k1: { algorithm: "hmac-sha256", secret: UPDATE_SECRET } },
    zones: Object.fromEntries(names.map((name) => [`${name}.example`, row(name)])),
  };
}

/** Nothing is started yet. `site` is the operator's checkout, and ns4 a server that may join. */
export async function openUpdateCluster(t: TestContext, zones: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-records-"));
  const options = { folder, names: MEMBERS, profile: "wan" } as const;
  const cluster = await createCluster(options, ["edge", "ns4"]);
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "edge", { follow: MEMBERS });
  const site = createSite(t, sectionsOf(...zones));
  let hasFailed = false;
  return {
    cluster,
    site,
    zone: (server: string, name = zones[0]!): Dynamic =>
      dynamicZone({ host: "127.0.0.1", port: cluster.port(server) }, name),
    api(server: string, path: string, method = "GET", body?: object) {
      const socket = join(stateFolder(cluster, server), "control.sock");
      return httpRequest(`http://localhost${path}`, method, socket, body);
    },
    /** Gives the output of a command that ends with `code`. */
    async verb(server: string, line: string, code = 0): Promise<string> {
      const ended = await runVerb(site, ...line.split(" "), "-c", cluster.config(server));
      assert.equal(ended.code, code, ended.out + ended.err);
      return ended.out + ended.err;
    },
    /** Each step builds on the one before it. */
    step: (name: string, run: () => Promise<void>) =>
      t.test(name, { skip: hasFailed }, async () => {
        hasFailed = true;
        await run();
        hasFailed = false;
      }),
  };
}

/** Asks all the time while `work` runs. Fails if a serial falls, or if `check` fails. */
export async function watching(
  zones: readonly Dynamic[],
  work: () => Promise<unknown>,
  check: (zone: Dynamic, i: number) => Promise<void> = async () => {},
): Promise<void> {
  let isOver = false;
  const watch = async (zone: Dynamic, i: number): Promise<void> => {
    for (let last = 0; !isOver; await pause(50)) {
      const serial = await zone.serial();
      assert.ok(serial >= last, `server ${i} has serial ${serial} after ${last}`);
      last = serial;
      await check(zone, i);
    }
  };
  const watches = Promise.allSettled(zones.map(watch));
  await work().finally(() => {
    isOver = true;
  });
  for (const one of await watches) if (one.status === "rejected") throw one.reason;
}
