// SPDX-License-Identifier: Apache-2.0
/** For tests of a server that signs: a parent zone on loopback, and what a client sees of signatures. */
import { execFile } from "node:child_process";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { createSite, type Site, startTestDaemon, zoneText } from "../daemon.ts";
import { askUdp, rdataOf } from "../daemon-client.ts";

export const run = promisify(execFile);

export interface Parent {
  /** For `parents` of a policy. */
  readonly address: string;
  /** Replaces its DS records, which are lines of a zone file. */
  setDs(...lines: readonly string[]): Promise<void>;
}

/** A server of `test.`, which delegates these labels. */
export async function startParent(t: TestContext, labels: readonly string[]): Promise<Parent> {
  const site = createSite(t, { node: { watch: false }, zones: { test: { file: "zone" } } });
  let serial = 1;
  const write = (lines: readonly string[]) =>
    site.write("zone", zoneText(serial++, ...labels.map((one) => `${one} NS ns1`), ...lines));
  write([]);
  const server = await startTestDaemon(site);
  return {
    address: `127.0.0.1:${server.v4.port}`,
    async setDs(...lines) {
      write(lines);
      await server.api("/api/v1/zones/test/reload", "POST");
    },
  };
}

/** The answer with DO, as RDATA. Signatures have their fields as in a zone file. */
export async function askSigned(server: BoundAddress, name: string, type: string) {
  const { message } = await askUdp(server, { name, type, edns: { dnssecOk: true } });
  const isSignature = (record: { readonly type: number }): boolean => record.type === 46;
  return {
    data: rdataOf(message.answers.filter((record) => !isSignature(record))),
    signatures: rdataOf(message.answers.filter(isSignature)),
  };
}

/** Transfers the zone, and has ldns check all its signatures and its chain. Gives the records. */
export async function verifiedZone(site: Site, { port }: BoundAddress, apex: string) {
  const args = ["@127.0.0.1", "-p", `${port}`, apex, "AXFR", "+onesoa", "+noall", "+answer"];
  const { stdout } = await run("dig", args, { timeout: 60_000 });
  site.write("transferred/zone", stdout);
  await run("ldns-verify-zone", [site.path("transferred/zone")], { timeout: 60_000 });
  return stdout;
}
