// SPDX-License-Identifier: Apache-2.0
/** Converts settings of BIND, NSD and Knot, and what the samples of all three are to give. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import type { TestContext } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../src/features/import/offline.ts";
import { loadConfig } from "../../../src/state/config/load.ts";
import { createFolder } from "../control.ts";
import { findDaemon } from "../peers/peers.ts";

export const COOKIE = "000102030405060708090a0b0c0d0e0f";
export const OLD_COOKIE = "ffffffffffffffffffffffffffffffff";

export const identity = { version: "off", serverId: "ns", nsid: "ns" };
export const allow = ["10.0.0.0/8", "2001:db8::1/128"];
export const v4 = { addresses: ["192.0.2.1:53"], source: "192.0.2.53" };
export const v6 = { addresses: ["[2001:db8::1]:53"], source: "2001:db8::53" };

type Source = "bind" | "knot" | "nsd";

/** The result is one that Azimuth loads. */
export function convert(t: TestContext, from: Source, text: string) {
  const { write } = createFolder(t);
  const { yaml, notes } = importConfig(from, write("old.conf", text));
  const loaded = loadConfig(write("azimuth.yaml", yaml!), { defaultCountryFile: "" });
  assert.ok(loaded.value !== null, JSON.stringify(loaded.faults));
  const { node, remotes, zones, signing } = parse(yaml!);
  const { listen: _, ...settings } = node;
  const told = notes.map((one) => one.text).filter((one) => !one.startsWith("no listen address"));
  return { settings, remotes, zones, signing, told };
}

/** The checker of the other server takes the text; skipped where it is not installed. */
export function assertTaken(t: TestContext, program: string, text: string): void {
  const checker = findDaemon(program);
  if (checker === null) {
    t.skip(`no ${program} here: scripts/install-peers.sh`);
    return;
  }
  const file = createFolder(t).write("old.conf", text);
  const words = program === "knotc" ? ["-c", file, "conf-check"] : [file];
  const { status, stdout, stderr } = spawnSync(checker, words, { encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
}
