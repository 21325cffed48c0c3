// SPDX-License-Identifier: Apache-2.0
/** The commands of docs/tutorial.md, from the package, as an unprivileged user on machines that are network namespaces. */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, cpSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { findServerPid } from "../../src/runtime/threads/claim.ts";
import { createSite, until, untilPasses } from "../support/daemon.ts";
import { createStar } from "../support/netns-star.ts";
import { install, skipInstall } from "../support/packages/install.ts";
import { PATH } from "../support/packages/installed.ts";
import { findDaemon } from "../support/peers/peers.ts";

const PAGE = readFileSync(join(import.meta.dirname, "../../docs/tutorial.md"), "utf8");
const NOBODY = 65_534;
const SERVERS = { ns1: "192.0.2.53", ns2: "198.51.100.53", ns3: "203.0.113.53" };
const [FRANKFURT, WASHINGTON] = ["192.0.2.11", "198.51.100.11"];
/** The machine `you` also has the web servers, the parent zone and the resolver. */
const ADDRESSES = {
  ...Object.fromEntries(Object.entries(SERVERS).map(([name, one]) => [name, [one]])),
  you: [FRANKFURT, WASHINGTON],
};

const missing = [
  "unbound",
  "prometheus",
  "promtool",
  "dig",
  "dnssec-dsfromkey",
  "ip",
  "setpriv",
].filter((one) => findDaemon(one) === null);
const skip =
  skipInstall ||
  (process.getuid?.() !== 0 && "needs root") ||
  (missing.length > 0 && `needs ${missing}`);

const steps = [...PAGE.matchAll(/^(\w+)\$ (.*)\n((?:(?!```|\w+\$ ).*\n)*)/gm)].map(
  ([, host, line, output]) => {
    return { host, line, expected: output.split("\n").filter((one) => one !== "" && one !== "…") };
  },
);

/** Builds the tutorial's machines as network namespaces that run the package unprivileged. */
async function createWorld(t: TestContext) {
  const site = createSite(t, { zones: {} });
  const home = await install(t);
  chmodSync(site.folder, 0o755);
  const star = createStar(t, Object.keys(ADDRESSES));
  const asRoot = (host: string, line: string) =>
    execFileSync("ip", star.inside(host, line.split(" ")).slice(1));
  for (const [host, addresses] of Object.entries(ADDRESSES)) {
    mkdirSync(site.path(host));
    chownSync(site.path(host), NOBODY, NOBODY);
    execFileSync(
      "ip",
      star
        .inside(host, ["sh", "-c", "echo 53 >/proc/sys/net/ipv4/ip_unprivileged_port_start"])
        .slice(1),
    );
    for (const address of addresses) {
      asRoot(host, `ip address add ${address}/32 dev az`);
      asRoot("hub", `ip route add ${address} via ${star.host(host)}`);
    }
    asRoot(
      host,
      `ip route change default via ${star.host(host).replace(/2$/, "1")} src ${addresses[0]}`,
    );
    site.atEnd(() => {
      const pid = findServerPid(site.path(`${host}/state`));
      if (pid !== null) spawnSync("kill", ["-9", String(pid)]);
    });
  }
  site.write("resolv.conf", "nameserver 127.0.0.2\n");
  const env = { PATH: `${join(home, "node_modules/.bin")}:${PATH}:/usr/sbin` };
  const start = (host: string, line: string) => {
    const machine = `hostname ${host} && mount --bind ../resolv.conf /etc/resolv.conf`;
    const user = `exec setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups sh -c "$0" 2>&1`;
    const words = star.inside(host, [
      "unshare",
      "--uts",
      "sh",
      "-c",
      `${machine} && ${user}`,
      line,
    ]);
    const child = spawn("ip", words.slice(1), {
      cwd: site.path(host),
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    site.atEnd(() => void child.kill("SIGKILL"));
    return child;
  };
  return {
    site,
    home,
    daemon: (line: string) => start("you", `exec ${line} >/dev/null 2>&1`),
    async run(host: string, line: string, wanted = 0): Promise<string> {
      const child = start(host, line);
      const [output, [code]] = await Promise.all([text(child.stdout), once(child, "close")]);
      assert.equal(code, wanted, `${host}$ ${line}\n${output}`);
      return output;
    },
  };
}

type World = Awaited<ReturnType<typeof createWorld>>;

function startPrometheus({ site, home, daemon }: World): void {
  const read = (path: string) => readFileSync(site.path(path), "utf8");
  site.write("you/azimuth.token", read("ns1/azimuth.token"));
  site.write(
    "you/azimuth.crt",
    Object.keys(SERVERS)
      .map((name) => read(`${name}/state/api.crt`))
      .join(""),
  );
  cpSync(
    join(home, "node_modules/azimuth-dns/deploy/prometheus-alerts.yaml"),
    site.path("you/prometheus-alerts.yaml"),
  );
  site.write(
    "you/prometheus.yml",
    `global: { scrape_interval: 2s }\n${/```yaml\n([^`]*)```/.exec(PAGE)![1]}`,
  );
  daemon(
    "prometheus --config.file=prometheus.yml --storage.tsdb.path=data --web.listen-address=127.0.0.1:9090",
  );
}

/** The test cannot wait two hours for `azimuth dnssec ds`, and no resolver has cached anything. */
function dsOf({ run }: World, zone: string, server: string): Promise<string> {
  return until(`${zone} is signed`, () =>
    run("you", `dig @${server} ${zone} DNSKEY | dnssec-dsfromkey -f - ${zone}`),
  ).then((text) => text.trim());
}

/** The resolver trusts only the key of the parent zone, and finds the servers by its delegation. */
async function delegate(world: World): Promise<void> {
  const { site, run, daemon } = world;
  const ds = await dsOf(world, "example.org", SERVERS.ns3);
  const head = "$TTL 60\n@ SOA ns.invalid. hostmaster 1 7200 1800 604800 60\n@ NS ns.invalid.\n";
  const each = (line: (name: string, address: string) => string) =>
    Object.entries(SERVERS)
      .map(([name, address]) => `${line(name, address)}\n`)
      .join("");
  site.write("you/org.zone", `${head}${each((name) => `example NS ${name}.example.net.`)}${ds}\n`);
  site.write("you/net.zone", head + each((name, address) => `${name}.example A ${address}`));
  await run("you", `azimuth init --listen ${FRANKFURT}:53`);
  // The first keys of `org` wait for its parent.
  await run("you", "azimuth zone add . --nameservers ns.invalid");
  await run(
    "you",
    "azimuth zone add org --file org.zone --dnssec on && azimuth zone add net --file net.zone",
  );
  const anchor = await dsOf(world, "org", FRANKFURT);
  const stubs = ["org", "net"].map(
    (zone) => `stub-zone:\n name: ${zone}\n stub-addr: ${FRANKFURT}\n`,
  );
  const options = [
    "interface: 127.0.0.2",
    'username: ""',
    'chroot: ""',
    'pidfile: ""',
    'directory: "."',
    `trust-anchor: "${anchor.replace(/\s+/g, " ")}"`,
  ];
  site.write("you/unbound.conf", `server:\n ${options.join("\n ")}\n${stubs.join("")}`);
  daemon("unbound -d -c ./unbound.conf");
}

test("the tutorial ends with a cluster that is monitored, and that a resolver validates", {
  skip,
}, async (t) => {
  const world = await createWorld(t);
  const [, washington] = [FRANKFURT, WASHINGTON].map((address) =>
    world.daemon(`node -e "http.createServer((_, reply) => reply.end()).listen(80, '${address}')"`),
  );
  let token = "";
  assert.equal(
    steps.findIndex(({ host }) => host === "you"),
    6,
    "six commands",
  );
  for (const { host, line, expected } of steps) {
    if (line.includes("dnssec ds")) {
      assert.match(await world.run(host, line, 1), /too early for a DS/);
      await delegate(world);
      continue;
    }
    const step = async (): Promise<string> => {
      const output = await world.run(host, line.replace("TOKEN", token));
      token = /azimuth join \S+ (\S+)/.exec(output)?.[1] ?? token;
      for (const one of expected)
        assert.ok(
          output.includes(one.replace("TOKEN", token).replace(/ ?…$/, "")),
          `${line}\n${output}`,
        );
      return output;
    };
    // Probes, scrapes and resolvers take a moment.
    const output = host === "you" ? await untilPasses(line, step) : await step();
    if (line.includes("8.8.8.0")) washington.kill();
    if (line.includes("troubles")) assert.match(output, /iad is down/);
    if (line.includes("token add")) startPrometheus(world);
  }
});
