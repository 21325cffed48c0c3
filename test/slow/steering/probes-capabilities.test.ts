// SPDX-License-Identifier: Apache-2.0
/** Command probes of an unprivileged server with ambient capabilities, as systemd starts it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { hasCommand } from "../../../bench/support/kit.ts";
import { createFolder } from "../../support/control.ts";
import { createNet, netnsReason } from "../../support/netns.ts";

const skip = netnsReason() || (!hasCommand("ping") && "needs ping");
const locate = (path: string) => JSON.stringify(join(import.meta.dirname, "../../..", path));

/** Prints the findings of two commands. */
const SERVER = `
  import { createCommandProbes } from ${locate("src/features/verdicts/command-probe.ts")};
  const launcher = ${locate("workers/launcher.ts")};
  const probes = createCommandProbes({ folder: process.argv[1], launcher });
  const run = (...command) => probes.run({ probe: { command, timeoutMs: 60000 }, address: "127.0.0.1" });
  const sets = await run("awk", "/^Cap(Inh|Prm|Eff|Amb)/ { printf \\"%s \\", $2 }", "/proc/self/status");
  console.log(JSON.stringify({ sets: sets.reason, ping: (await run("ping", "-c1", "127.0.0.1")).state }));
  probes.setTargets([]);
`;

test("a command probe gets CAP_NET_RAW if the server has it, and no other", { skip }, (t) => {
  const { folder } = createFolder(t);
  chmodSync(folder, 0o755);
  for (const name of ["awk", "ping"]) symlinkSync(`/usr/bin/${name}`, join(folder, name));

  // A new namespace allows ping sockets to no group.
  const net = createNet(t);
  const probeWith = (granted: string) => {
    const user = ["--reuid=65534", "--regid=65534", "--clear-groups", "--no-new-privs"];
    const rights = [`--inh-caps=${granted}`, `--ambient-caps=${granted}`];
    const server = [process.execPath, "--input-type=module", "--eval", SERVER, folder];
    const [program, args] = net.inside(net.server, "setpriv", ...user, ...rights, ...server);
    return JSON.parse(execFileSync(program, args, { encoding: "utf8", timeout: 120_000 }));
  };
  const describeSets = (mask: string) => `exit code 0:${` ${mask.padStart(16, "0")}`.repeat(4)}`;

  const others = "+net_bind_service,+net_admin,+chown";
  assert.deepEqual(probeWith(`${others},+net_raw`), { sets: describeSets("2000"), ping: "up" });
  assert.deepEqual(probeWith(others), { sets: describeSets("0"), ping: "down" });
});
