// SPDX-License-Identifier: Apache-2.0
/** A voter and its follower with the site of `large-cdn`, and one thing of each other kind for the calls to work on. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseDocument } from "yaml";
import { makeSubscriber } from "../../test/support/cluster/follow.ts";
import { type Cluster, createCluster } from "../../test/support/cluster.ts";
import { APEX, zoneText } from "../changes/writers.ts";
import { type Site, writeAzimuthSite } from "../large-cdn/site.ts";
import { type Server, startAzimuth } from "../support/server.ts";

export const ZONE_TEXT = zoneText(10);
/** Two versions of a geographic database. */
export const FEEDS = ["80.128.0.0/16,DE,,,", "80.128.0.0/15,DE,,,"] as const;

const TARGETS = '[{ "targets": ["127.1.0.2"] }]';

/** The primary of the secondary zone. It is also given as the resolver, so that no query leaves the machine. */
export function startPrimary(program: string, folder: string): Promise<Server> {
  mkdirSync(folder);
  writeFileSync(join(folder, "zone"), ZONE_TEXT);
  const resources = "zones: { secondary.example: { file: zone, allowTransfer: [127.0.0.1] } }\n";
  return startAzimuth({ folder, program, resources, probe: "h0.secondary.example." });
}

/** Writes the files that the commands read. */
export function writeFiles(site: Site, folder: string, primary: string): void {
  const config = parseDocument(writeAzimuthSite(site, folder));
  const endpoints = { a: { pop: "p0", v4: "127.1.0.1" }, b: { pop: "p1", v4: "127.1.1.1" } };
  const additions = {
    "remotes primary": { addresses: [primary] },
    "probes monitor": { kind: "push", otherwise: "up" },
    "loads pushed": { format: "push", load: "load" },
    "sources listed": { file: "targets.json", pop: "p0" },
    "pools pushed": { probes: ["monitor"], load: "pushed", discover: ["listed"], endpoints },
    "policies learned": { pool: "pushed", learn: "on" },
    [`zones ${APEX} steer learned`]: "learned",
    [`zones ${APEX} notify`]: ["primary"],
    // A rollover can begin only when the first keys have reached all caches.
    "signing quick": { dnskeyTtlSecs: 1, marginSecs: 0, zskDays: 30 },
    "zones plain.example": { file: "zone" },
    "zones keys.example": { file: "keys.zone", dnssec: "quick" },
    "zones secondary.example": { primaries: ["primary"] },
  };
  for (const [path, value] of Object.entries(additions)) config.setIn(path.split(" "), value);
  const first = config.toString({ lineWidth: 0 });
  config.setIn(["pools", "edge0", "endpoints", "p2-4", "weight"], 50);

  const files = {
    "azimuth.yaml": first,
    "next.yaml": config.toString({ lineWidth: 0 }),
    "unsigned.yaml": first.replaceAll(/^ +dnssec: .*\n/gm, ""),
    "keys.zone": ZONE_TEXT.replaceAll(/\b60\b/g, "1"),
    "next.zone": `${ZONE_TEXT}new A 192.0.2.9\n`,
    "targets.json": TARGETS,
    "new-feed.csv": FEEDS[1],
    "expect.yaml": "expect: [{ name: learned.bench.example, client: EU/DE, down: p1, from: p0 }]",
    "pool.yaml": JSON.stringify({ endpoints }),
    "changes.yaml": "policies: { applied: { pool: edge0 } }",
    "named.conf": `zone "plain.example" { type primary; file "${folder}/zone"; allow-transfer { none; }; };`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
}

/** Starts neither of them. */
export async function createServers(
  program: string,
  folder: string,
  primary: string,
  apiPorts: Readonly<Record<string, number>>,
): Promise<Cluster> {
  const api = (name: string): string => `127.0.0.1:${apiPorts[name]}`;
  const secretFile = join(folder, "secret");
  writeFileSync(secretFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  const more = (name: string): string[] => [
    `resolvers: ["${primary}"]`,
    "databases: { feed: { file: feed.csv } }",
    ...(name === "voter" ? [`signing: { secretFile: ${secretFile} }`] : []),
  ];
  const cluster = await createCluster(
    { folder: join(folder, "servers"), names: ["voter"], program, api, more, logLevel: "error" },
    ["follower"],
  );
  makeSubscriber(cluster, "follower", { follow: ["voter"] });
  for (const name of ["voter", "follower"]) {
    writeFileSync(join(cluster.folder(name), "feed.csv"), FEEDS[0]);
    writeFileSync(join(cluster.folder(name), "targets.json"), TARGETS);
  }
  return cluster;
}
