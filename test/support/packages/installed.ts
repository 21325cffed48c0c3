// SPDX-License-Identifier: Apache-2.0
/** What somebody has after an install: a program, which must serve. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { delimiter, dirname } from "node:path";
import type { TestContext } from "node:test";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { createSite, type Site, until, zoneText } from "../daemon.ts";
import { ask } from "../daemon-client.ts";

/** This Node goes before others. */
export const PATH = [dirname(process.execPath), process.env["PATH"] ?? ""].join(delimiter);

/** A configuration with one zone, for serveOnce. */
export function siteToServe(t: TestContext): Site {
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  return site;
}

/** Starts `program`, has a question answered, ends it; gives its log. Tests' own choice is not his. */
export async function serveOnce(t: TestContext, site: Site, program: string): Promise<string> {
  const server = spawn(program, ["serve", site.configFile], {
    env: { ...process.env, PATH, AZIMUTH_NATIVE: "", AZIMUTH_KERNEL: "", AZIMUTH_PUMP: "" },
    stdio: ["ignore", "ignore", "pipe"],
  });
  t.after(() => server.kill("SIGKILL"));
  const closed = once(server, "close");
  let log = "";
  server.stderr.on("data", (part) => {
    log += part;
  });
  const listening = await until("it listens", () => {
    const line = log.split("\n").find((one) => one.includes('"listening"') && one.endsWith("}"));
    return line ?? (server.exitCode !== null && "ended");
  });
  assert.notEqual(listening, "ended", log);
  const { udp } = JSON.parse(listening) as { readonly udp: readonly BoundAddress[] };
  const answers = await until("it answers", async () => {
    const found = await ask(udp[0]!, "a.example.org");
    return found.length > 0 && found;
  });
  assert.deepEqual(answers, ["192.0.2.10"]);
  server.kill("SIGTERM");
  assert.deepEqual(await closed, [0, null], log);
  return log;
}
