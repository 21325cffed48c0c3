// SPDX-License-Identifier: Apache-2.0
/**
 * Four validating resolvers on loopback. They ask the given servers for the given zones, and nobody
 * else: they send from 127.0.0.1, and all other names lead to a port there that nobody has.
 */
import { spawn } from "node:child_process";
import { mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../daemon.ts";
import { findDaemon, stopDaemon } from "../peers/peers.ts";
import { freePort } from "../ports.ts";
import { askSigned } from "./validate.ts";

export const VALIDATORS = ["unbound", "named", "pdns_recursor", "kresd"] as const;
export type ValidatorKind = (typeof VALIDATORS)[number];

/** Why they cannot be started here; false if they can. */
export const noValidators = VALIDATORS.some((name) => findDaemon(name) === null)
  ? `needs ${VALIDATORS.join(", ")}: scripts/install-peers.sh --clients`
  : false;

export interface ValidatorSettings {
  /** By zone, without a final dot: ports on 127.0.0.1. Knot Resolver asks those of a zone for its DS too. */
  readonly zones: Readonly<Record<string, readonly number[]>>;
  /** The zone that is trusted, and its DS as "tag algorithm type digest". */
  readonly anchor: { readonly zone: string; readonly ds: string };
  /** Unbound and the Recursor pass on the client subnet of a question. */
  readonly sendsSubnets?: boolean;
}

export interface Validator {
  readonly kind: ValidatorKind;
  readonly port: number;
  /** `verdict`: "secure", "insecure", or else the response code or "TIMEOUT". */
  ask(
    name: string,
    type: string,
    subnet?: string,
  ): Promise<{ verdict: string; rcode: string; values: unknown[] }>;
  log(): string;
  stop(): Promise<void>;
}

interface Place extends ValidatorSettings {
  readonly folder: string;
  readonly port: number;
  readonly nobody: number;
}

export async function startValidator(
  kind: ValidatorKind,
  parentFolder: string,
  settings: ValidatorSettings,
): Promise<Validator> {
  const [port, nobody] = [await freePort(), await freePort()];
  const folder = join(parentFolder, `${kind}-${port}`);
  mkdirSync(folder, { recursive: true });
  const { args, files } = setups[kind]({ ...settings, folder, port, nobody });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const output = openSync(join(folder, "log"), "w");
  const child = spawn(findDaemon(kind)!, args, { cwd: folder, stdio: ["ignore", output, output] });
  const log = () => readFileSync(join(folder, "log"), "utf8");
  const ask = async (name: string, type: string, subnet?: string) => {
    const reply = await askSigned({ host: "127.0.0.1", port }, name, type, subnet);
    const { rcode = "TIMEOUT", answers = [], flag_ad: isSecure } = reply ?? {};
    const isAnswer = rcode === "NOERROR" || rcode === "NXDOMAIN";
    const verdict = isAnswer ? (isSecure ? "secure" : "insecure") : rcode;
    const values = answers.filter((one) => one.type === reply.questions[0].type);
    return { verdict, rcode, values: values.map(({ data }) => data).sort() };
  };
  await until(`${kind} answers`, async () => {
    if (child.exitCode !== null) return true;
    return (await ask(settings.anchor.zone, "SOA")).rcode === "NOERROR";
  }).catch(async (error) => {
    await stopDaemon(child);
    throw new Error(`${error.message}: ${log()}`);
  });
  if (child.exitCode !== null) throw new Error(`${kind} has ended: ${log()}`);
  return { kind, port, ask, log, stop: () => stopDaemon(child) };
}

const each = ({ zones }: Place, line: (zone: string, ports: readonly number[]) => string): string =>
  Object.entries(zones)
    .sort(([a], [b]) => b.length - a.length)
    .map(([zone, ports]) => line(zone, ports))
    .join("\n");

const unbound = (place: Place): string => `
server:
  directory: "${place.folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  port: ${place.port}
  outgoing-interface: 127.0.0.1
  do-ip6: no
  use-syslog: no
  val-log-level: 2
  val-sig-skew-min: 1
  val-sig-skew-max: 1
  do-not-query-localhost: no
  local-zone: "test." nodefault
  module-config: "${place.sendsSubnets ? "subnetcache " : ""}validator iterator"
  ${place.sendsSubnets ? "send-client-subnet: 127.0.0.1" : ""}
  trust-anchor-signaling: no
  trust-anchor: "${place.anchor.zone}. DS ${place.anchor.ds}"
stub-zone:
  name: "."
  stub-addr: 127.0.0.1@${place.nobody}
${each(place, (zone, ports) => `stub-zone:\n  name: "${zone}."${ports.map((port) => `\n  stub-addr: 127.0.0.1@${port}`).join("")}`)}
remote-control:
  control-enable: no
`;

const bindZone = (zone: string, ports: readonly number[]): string =>
  `zone "${zone}" { type forward; forward only; forwarders { ${ports.map((port) => `127.0.0.1 port ${port};`).join(" ")} }; };`;

const named = (place: Place): string => `
options {
  directory "${place.folder}";
  pid-file none;
  session-keyfile none;
  listen-on port ${place.port} { 127.0.0.1; };
  listen-on-v6 { none; };
  query-source address 127.0.0.1;
  dnssec-validation yes;
  trust-anchor-telemetry no;
  servfail-ttl 0;
  forward only;
  forwarders { 127.0.0.1 port ${place.nobody}; };
};
controls {};
trust-anchors { ${place.anchor.zone}. static-ds ${place.anchor.ds.replace(/(\S+)$/, '"$1"')}; };
${each(place, bindZone)}
`;

const recursor = (place: Place): string => `
local-address=127.0.0.1:${place.port}
query-local-address=127.0.0.1
socket-dir=${place.folder}
lua-config-file=${place.folder}/anchor.lua
forward-zones-file=${place.folder}/zones
dnssec=validate
dnssec-log-bogus=yes
hint-file=no
security-poll-suffix=
dont-query=
disable-syslog=yes
disable-packetcache=yes
minimum-ttl-override=0
signature-inception-skew=0
threads=1
${place.sendsSubnets ? "use-incoming-edns-subnet=yes\nedns-subnet-allow-list=127.0.0.1" : ""}
`;

const knot = (place: Place): string => `
for _, name in ipairs({ 'priming', 'detect_time_skew', 'ta_signal_query', 'ta_update' }) do
  pcall(modules.unload, name)
end
net.listen('127.0.0.1', ${place.port})
net.ipv6 = false
net.outgoing_v4('127.0.0.1')
cache.size = 10 * MB
cache.min_ttl(0)
trust_anchors.remove('.')
trust_anchors.add('${place.anchor.zone}. DS ${place.anchor.ds}')
${each(place, (zone, ports) => `policy.add(policy.suffix(policy.FORWARD({ ${ports.map((port) => `'127.0.0.1@${port}'`)} }), { todname('${zone}') }))`)}
policy.add(policy.all(policy.REFUSE))
`;

const setups = {
  unbound: (place: Place) => ({ args: ["-d", "-c", "config"], files: { config: unbound(place) } }),
  named: (place: Place) => ({
    args: ["-g", "-4", "-n", "1", "-c", join(place.folder, "config")],
    files: { config: named(place) },
  }),
  pdns_recursor: (place: Place) => ({
    args: [`--config-dir=${place.folder}`],
    files: {
      "recursor.conf": recursor(place),
      "anchor.lua": `clearTA()\naddTA("${place.anchor.zone}", "${place.anchor.ds}")\n`,
      zones: `.=127.0.0.1:${place.nobody}\n${each(place, (zone, ports) => `${zone}=${ports.map((port) => `127.0.0.1:${port}`)}`)}\n`,
    },
  }),
  kresd: (place: Place) => ({ args: ["-n", "-c", "config"], files: { config: knot(place) } }),
};
