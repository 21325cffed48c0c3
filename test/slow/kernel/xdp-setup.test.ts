// SPDX-License-Identifier: Apache-2.0
/** `init --xdp`, `join --xdp` and `azimuth xdp`, with real interfaces and firewalls in network namespaces. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { findServerPid, untilReleased } from "../../../src/runtime/threads/claim.ts";
import { createSite, PATIENCE_MS, runAzimuth, zoneText } from "../../support/daemon.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { longTest } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import {
  addClientAsNeighbour,
  createNet,
  type Net,
  netnsReason,
  type Side,
} from "../../support/netns.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason) || netnsReason();
const FAR_END = join(import.meta.dirname, "../../support/kernel/far-end.ts");

/** A machine without a configuration, on one side of the net. */
function createMachine(t: TestContext, net: Net, side: Side = net.server) {
  const site = createSite(t, {});
  rmSync(site.configFile);
  site.atEnd(async () => {
    const pid = findServerPid(site.path("state"));
    if (pid !== null) process.kill(pid);
    await untilReleased(site.path("state"), PATIENCE_MS);
  });

  const run = async (words: string, expected = 0): Promise<string> => {
    const args = [...words.split(" "), "--config", site.configFile];
    const command = runAzimuth(site, args, site.folder, "ignore", net.inside(side).flat());
    const code = await command.ended;
    const output = command.stdout() + command.stderr();
    assert.equal(code, expected, `${words}: ${output}`);
    return output;
  };
  const shell = (script: string, input = ""): string =>
    execFileSync(...net.inside(side, "sh", "-ec", script), { input, encoding: "utf8" });
  const readXdp = () => parse(readFileSync(site.configFile, "utf8")).node.xdp;
  return { site, run, shell, readXdp };
}

/** Attaches a program that passes everything, which a veth also needs at its other end. It can send queries. */
async function startFarEnd(t: TestContext, net: Net, side: Side) {
  const command = net.inside(side, process.execPath, FAR_END, side.interfaceName);
  const child = spawn(...command, { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill());
  await once(child.stdout, "data");

  const query = { name: "ns1.example.org.", type: "A" };
  return {
    async askWhile<T>(host: string, work: Promise<T>): Promise<T> {
      const order = `${JSON.stringify({ host, port: 53, query })}\n`;
      const askAgain = (): void => void setTimeout(() => child.stdin.write(order), 20);
      child.stdout.on("data", askAgain);
      askAgain();
      return work.finally(() => child.stdout.off("data", askAgain));
    },
    async stop(): Promise<void> {
      child.kill();
      await once(child, "exit");
    },
  };
}

const inInput = (rules: string, policy = "accept", more = ""): string =>
  `table inet f {\n${more}\nchain in {\ntype filter hook input priority 0; policy ${policy}\n${rules}\n}\n}`;

test("init --xdp stops at the firewall, and reports what XDP answers", { skip }, async (t) => {
  const net = createNet(t);
  addClientAsNeighbour(net);
  const { site, run, shell, readXdp } = createMachine(t, net);
  const card = net.server.interfaceName;
  const client = await startFarEnd(t, net, net.client);

  shell("nft -f -", inInput("udp dport 53 drop"));
  assert.match(await run("init --xdp", 1), /chain inet f in: udp dport 53 drop\nUse --force/);
  assert.ok(!existsSync(site.configFile) && !existsSync(site.path("state")));

  const started = await run("init --xdp --force");
  assert.match(started, /warning: XDP bypasses .*udp dport 53 drop/);
  assert.match(
    started,
    new RegExp(`attached to ${card} in native mode, and has answered no query yet`),
  );
  assert.match(started, /dig @192\.0\.2\.1 /);
  assert.deepEqual(readXdp(), { interfaces: [card] });

  // The firewall keeps every query from the sockets, so only XDP can have answered.
  site.write("zone", zoneText(1));
  await run("zone add example.org --file zone");
  const checked = await client.askWhile(net.server.v4, run("xdp check", 1));
  assert.match(
    checked,
    new RegExp(`XDP answers queries on ${card} in native mode: [1-9].*udp dport 53 drop`, "s"),
  );

  shell("nft flush ruleset");
  const pid = findServerPid(site.path("state"));
  assert.match(await client.askWhile(net.server.v4, run("xdp on")), /XDP answers queries/);
  assert.equal(findServerPid(site.path("state")), pid, "there was nothing to change");

  await run("xdp off");
  assert.equal(readXdp(), undefined);
  assert.doesNotMatch(net.ip(net.server, "link", "show", card), /xdp/);
});

test("xdp on reports each obstacle, and works after each remedy", { skip }, async (t) => {
  const net = createNet(t);
  const { run, shell, readXdp } = createMachine(t, net);
  const card = net.server.interfaceName;
  await run("init");

  const other = await startFarEnd(t, net, net.server);
  assert.match(
    await run("xdp on --force", 1),
    new RegExp(`Another XDP program is attached to ${card}`),
  );
  await other.stop();

  const routes = Array.from(
    { length: 10_001 },
    (_, i) => `route add 11.${i >> 8}.${i & 255}.0/24 dev ${card}\n`,
  );
  shell("ip -batch -", routes.join(""));
  assert.match(await run("xdp on", 1), /full BGP table.*--reply-to sender/);
  assert.equal(readXdp(), undefined);

  // A veth refuses a program if its other end has large frames, or sends on more queues than it receives on.
  const peer = net.client.interfaceName;
  const hasQueues = /RX:\s+([2-9]|\d\d)/.test(shell(`ethtool -l ${card}`));
  if (hasQueues) execFileSync(...net.inside(net.client, "ethtool", "-L", peer, "tx", "2"));
  net.ip(net.server, "link", "set", card, "mtu", "9000");
  net.ip(net.client, "link", "set", peer, "mtu", "9000");
  const refused = await run("xdp on --reply-to sender", 1);
  assert.match(refused, new RegExp(`XDP is not used on ${card}: its driver refuses`));
  assert.deepEqual(
    readXdp(),
    { interfaces: [card], replyTo: "sender" },
    "it does not turn to generic",
  );

  const remedies = Array.from(refused.matchAll(/: `(.*)`$/gm), ([, command]) => command!);
  assert.equal(remedies.length, hasQueues ? 2 : 1, refused);
  for (const command of remedies) shell(command);
  net.ip(net.client, "link", "set", peer, "mtu", "1500");
  assert.match(await run("xdp on"), /XDP is attached .* in native mode/);
});

longTest("join --xdp gives a follower XDP on its own card", { skip }, async (t) => {
  const net = createNet(t);
  const [voter, follower] = [createMachine(t, net, net.client), createMachine(t, net)];
  await voter.run(`init --cluster --name ns1 --address ${net.client.v4}`);
  const token = (await voter.run("invite follower --quiet")).trim();
  const words = `join --xdp ${net.client.v4} ${token} --name ns2`;

  follower.shell("nft -f -", inInput("ip saddr != 192.0.2.0/24 udp dport 53 drop"));
  assert.match(await follower.run(words, 1), /would no longer apply/);
  assert.doesNotMatch(await voter.run("fleet"), /ns2/);

  follower.shell("nft flush ruleset");
  assert.match(await follower.run(words), /ns2 has joined as a follower.*XDP is attached/s);
  assert.deepEqual(
    [voter.readXdp(), follower.readXdp()],
    [undefined, { interfaces: [net.server.interfaceName] }],
  );
});

const USUAL =
  "ct state vmap { established : accept, related : accept, invalid : drop }\niif lo accept\ntcp dport 22 accept";
const nft = (rules: string): string => `nft -f - <<'END'\n${rules}\nEND`;

/** The script that makes the rules, and the rules that have to be named. CARD stands for the name of the card. */
const FIREWALLS: Readonly<Record<string, readonly [script: string, ...named: string[]]>> = {
  "open to all, beside rules for other packets": [
    `${nft(inInput(`${USUAL}\nfib saddr . iif oif missing drop\nip daddr 172.17.0.0/16 drop\niifname "wg*" drop\nudp dport 54-60 drop\ntcp dport 53 reject\nlimit rate 1/second log\njump dns`, "drop", "set ports { type inet_service; elements = { 53, 853 } }\nchain dns { meta l4proto { tcp, udp } th dport @ports accept; }"))}
    iptables -N services; iptables -P INPUT DROP; iptables -A INPUT -m conntrack --ctstate INVALID -j DROP
    iptables -A INPUT -m addrtype --dst-type LOCAL -j services
    iptables -A services -p udp -m multiport --dports 50:53,123 -m comment --comment "a -j DROP" -j ACCEPT
    iptables -t nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
    iptables -t raw -A PREROUTING -d 172.17.0.2 ! -i docker0 -j DROP`,
  ],
  "a hidden primary": [
    nft(inInput(`${USUAL}\nip saddr 198.51.100.7 udp dport 53 accept`, "drop")),
    "in: policy drop",
  ],
  "limits, a translation, and rules for IPv6, the card and answers": [
    nft(`${inInput("udp dport vmap { 53 : jump dns }\nmeta nfproto ipv6 reject", "accept", "chain dns { limit rate over 9/second drop; }")}
      table ip n { chain pre { type nat hook prerouting priority 0; udp dport 53 redirect to :5300; }; }
      table netdev d { chain card { type filter hook ingress device CARD priority 0; ip saddr 203.0.113.0/24 drop; }; }
      table inet o { chain out { type filter hook output priority 0; udp sport 53 meta length > 999 drop; }; }`),
    "limit rate over 9/second",
    "reject with icmpv6",
    "redirect to :5300",
    "ip saddr 203.0.113.0/24 drop",
    "udp sport 53 meta length > 999 drop",
  ],
  "iptables of both kinds, and tc": [
    `iptables-nft -A INPUT -p udp --dport 53 -m limit --limit 9/s -j ACCEPT; iptables-nft -P INPUT DROP
    ip6tables-legacy -A INPUT -i CARD -p udp --dport 53 ! -s 2001:db8::/32 -j DROP
    tc qdisc add dev CARD ingress; tc filter add dev CARD ingress protocol ip u32 match ip dport 53 0xffff classid 1:1`,
    "iptables, table filter: -P INPUT DROP",
    "ip6tables, table filter: -A INPUT ! -s 2001:db8::/32",
    "tc, ingress of",
  ],
};

for (const [name, [script, ...named]] of Object.entries(FIREWALLS)) {
  test(`init --xdp lists the firewall rules that XDP would bypass: ${name}`, {
    skip,
  }, async (t) => {
    const net = createNet(t);
    const { run, shell } = createMachine(t, net);
    shell(script.replaceAll("CARD", net.server.interfaceName));

    const output = await run("init --xdp --start no", named.length === 0 ? 0 : 1);
    const lines = output
      .split("\n")
      .filter((line) => /^ {2}(nftables|ip6?tables|tc|rules)/.test(line));
    assert.equal(lines.length, named.length, output);
    for (const text of named)
      assert.ok(
        lines.some((line) => line.includes(text)),
        `${text} in ${output}`,
      );
  });
}

test("the chosen card is the one with the address, or that of the default route", {
  skip,
}, async (t) => {
  const net = createNet(t);
  const { site, run, shell, readXdp } = createMachine(t, net);
  shell(`ip link add second up type veth peer name far; ip link add link second name upper up type macvlan
    ip link set far up; ip address add 198.51.100.1/24 dev upper; ip address add 203.0.113.53 dev lo
    ip route add default via ${net.client.v4}`);

  const cards = { "198.51.100.1": "second", "203.0.113.53": net.server.interfaceName };
  for (const [address, card] of Object.entries(cards)) {
    await run(`init --xdp --start no --listen ${address}:53`);
    assert.deepEqual(readXdp(), { interfaces: [card] });
    rmSync(site.configFile);
  }
  assert.match(await run("init --xdp --listen 127.0.0.1:53", 1), /only on loopback/);
});
