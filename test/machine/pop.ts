// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a guest a POP by the recipes of the manual. Its provider is a network namespace in the guest with
 * a second BIRD, and reaches the anycast address only by the route that it learns.
 */
import assert from "node:assert/strict";
import { parse, stringify } from "yaml";
import { untilPasses, zoneText } from "../support/daemon.ts";
import { quoteBlock, quoteLine } from "./manual.ts";
import type { Guest } from "./nspawn.ts";

export const CONFIG = "/etc/azimuth/azimuth.yaml";
export const AT_PROVIDER = "nsenter --net=/run/netns/provider";
export const DIG = `${AT_PROVIDER} dig @198.51.100.53 +tries=1 +time=20`;
const TSIG_SECRET = Buffer.alloc(32, "test").toString("base64");

const PROVIDER = `router id 192.0.2.1;
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol bgp {
  local 192.0.2.1 as 64500;
  neighbor 192.0.2.53 as 64512;
  connect delay time 1;
  ipv4 { import all; export none; };
}
`;

export async function connectProvider({ run, write }: Guest): Promise<void> {
  await write("provider.conf", PROVIDER);
  await write(
    "/etc/bird/bird.conf",
    `protocol device {}\n${quoteBlock("anycast.md", "protocol bgp provider")}`,
  );
  await run(`ip netns add provider
    ip link add eth0 up type veth peer name pop netns provider
    ip address add 192.0.2.53/24 dev eth0
    ${AT_PROVIDER} ip address add 192.0.2.1/24 dev pop
    ${AT_PROVIDER} ip link set pop up
    ${quoteLine("anycast.md", "ip address add")}
    systemctl start bird
    systemd-run ${AT_PROVIDER} bird -f -c /root/provider.conf -s /run/provider.ctl`);
}

/** Adds key files, anycast, the agent and probes to what `init` has written. */
export async function configurePop({ run, write }: Guest): Promise<void> {
  const { node } = parse(await run(`cat ${CONFIG}`));
  const recipe = parse(quoteBlock("anycast.md", "through: bird"));
  // A busy machine must not withdraw the route or fail a probe.
  const anycast = { ...recipe.node.anycast, upSecs: 1, downSecs: 60 };
  const patience = { intervalMs: 5000, timeoutMs: 4000 };
  const { loads } = parse(quoteBlock("load.md", "loads:"));
  const endpoints = { fra1: { pop: "fra", v4: "192.0.2.53" } };

  await write(
    CONFIG,
    stringify({
      node: { ...node, anycast, workers: 1, commands: "/etc/azimuth/commands" },
      keys: parse(quoteBlock("install.md", "secretFile")).keys,
      loads: { agent: { ...loads.agent, ...patience, load: "connections" } },
      probes: {
        ping: { kind: "icmp", retries: 0, ...patience },
        own: { kind: "command", command: ["note-capabilities"], ...patience },
      },
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { www: { probes: ["ping", "own"], load: "agent", endpoints } },
      maps: { world: { default: "EU" } },
      policies: { www: { pool: "www" } },
      zones: { "example.org": { ...recipe.zones["example.org"], steer: { www: "www" } } },
    }),
  );

  await run(`cd /etc/azimuth; mkdir zones commands
    printf '#!/bin/sh\\ngrep ^Cap /proc/self/status >>/var/lib/azimuth/capabilities\\n' >commands/note-capabilities
    chmod +x commands/*
    umask 077
    echo ${TSIG_SECRET} >keys/to-edge.key
    ${quoteLine("load.md", "openssl rand")} >keys/load`);
  await write("/etc/azimuth/zones/example.org.zone", zoneText(1));
}

const quoteWithToken = (start: string): string =>
  quoteLine("load.md", start).replace("TOKEN", () => "$(cat /etc/azimuth/keys/load)");

export async function enableAgentAndAnnouncer({ run }: Guest) {
  assert.match(await run(quoteWithToken("azimuth install-agent")), /reports load and latencies/);
  await run(quoteLine("anycast.md", "systemctl enable"));
}

/** Waits until the output of `script` matches. */
export async function waitForOutput(
  { run }: Guest,
  script: string,
  pattern: RegExp,
): Promise<void> {
  await untilPasses(`${script} gives ${pattern}`, async () => {
    const output = await run(`${script} || true`);
    // Each attempt may cost a start of the program.
    if (!pattern.test(output)) await run("sleep 1");
    assert.match(output, pattern);
  });
}

/** The route is announced, the server has its TSIG key, and the agent its token. */
export async function assertServing(guest: Guest): Promise<void> {
  const signed = `${DIG} -y hmac-sha256:to-edge.example.net:${TSIG_SECRET} www.example.org`;
  await waitForOutput(guest, signed, /\sA\s192\.0\.2\.53\n.*TSIG\s+hmac-sha256\. .* NOERROR/s);
  await waitForOutput(guest, quoteWithToken("curl"), /"connections"/);
}
