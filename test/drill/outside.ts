// SPDX-License-Identifier: Apache-2.0
/** Mocks of what servers look up: a source of endpoints, and a resolver for the names of a CDN. */
import { createSocket, type Socket } from "node:dgram";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import packet from "dns-packet";
import { FIXED, type OutsideModel } from "./model.ts";
import { FORBIDDEN, OUTSIDE } from "./network.ts";

/** `private`: an address that is not allowed stands beside the true ones. */
const COMMON_FAULTS = ["dead", "silent", "nothing", "nonsense", "private"] as const;
/** A resolver that gives only private addresses is believed, and leaves a name without any. */
export const FAULTS = {
  resolver: COMMON_FAULTS,
  source: [...COMMON_FAULTS, "only private"],
} as const;
type Fault = (typeof FAULTS.source)[number];

export interface Mock {
  /** Null ends it. */
  fail(fault: Fault | null): void;
}

export const SOURCE_PORT = 8500;

const SERVFAIL = 2;
const NXDOMAIN = 3;
/** For which Consul's blocking query waits. */
const BLOCK_MS = 1000;

/** Speaks Prometheus's format at `/targets`, and elsewhere like the health API of Consul. */
export function startSource(model: OutsideModel): Mock {
  let fault: Fault | null = null;
  let index = 0;
  const reply = ({ socket, url }: IncomingMessage, response: ServerResponse) => {
    if (fault === "dead") return void socket.resetAndDestroy();
    if (fault === "silent") return;
    const listed = fault === "nothing" || fault === "only private" ? [] : [...model.listed];
    if (fault === "private" || fault === "only private") listed.push([FORBIDDEN, "serving"]);
    // So many that the list is not held for its size alone.
    if (fault === "only private") listed.push(["10.99.0.2", "serving"], ["10.99.0.3", "serving"]);
    const text = JSON.stringify(listed.map(url === "/targets" ? targetGroup : consulInstance));
    index += 1;
    response.writeHead(200, { "x-consul-index": index, "x-consul-knownleader": "true" });
    response.end(fault === "nonsense" ? text.slice(0, text.length / 2) : text);
  };
  createServer((request, response) => {
    setTimeout(reply, request.url!.includes("index=") ? BLOCK_MS : 0, request, response);
  }).listen(SOURCE_PORT, OUTSIDE);
  return {
    fail(next) {
      fault = next;
    },
  };
}

/** The format has no drain, so the endpoint becomes a standby. */
function targetGroup([address, state]: [string, string]): object {
  return { targets: [address], labels: { weight: state === "drained" ? "0" : "100" } };
}

function consulInstance([address, state]: [string, string]): object {
  return {
    Node: { Node: `node${address.split(".").at(-1)}`, Address: address },
    Service: { ID: "web", Port: 80 },
    Checks: [{ Status: state === "drained" ? "critical" : "passing" }],
  };
}

export function startResolver(model: OutsideModel): Mock {
  let fault: Fault | null = null;
  const open = (): Socket => {
    const own = createSocket("udp4").bind(53, OUTSIDE);
    return own.on("message", (request, from) => {
      if (fault === "silent") return;
      const reply = packet.encode(answerTo(model, fault, packet.decode(request)));
      own.send(fault === "nonsense" ? reply.subarray(0, -3) : reply, from.port, from.address);
    });
  };
  let socket = open();
  return {
    fail(next) {
      if (next === "dead") socket.close();
      else if (fault === "dead") socket = open();
      fault = next;
    },
  };
}

function answerTo({ moving }: OutsideModel, fault: Fault | null, { id, questions }): object {
  const [name, { type }] = [questions[0].name.toLowerCase(), questions[0]];
  const reply = { id, type: "response", flags: packet.RECURSION_AVAILABLE, questions };
  const records = {
    "host.cdn.test": { A: [FIXED.host, moving.host] },
    "alias.cdn.test": { A: [FIXED.alias, moving.alias], AAAA: ["2001:db8:e::180"] },
    "other.cdn.test": { A: [FIXED.other] },
  }[name];
  if (records === undefined) return { ...reply, flags: reply.flags | SERVFAIL };
  const timers = { serial: 1, refresh: 1, retry: 1, expire: 1, minimum: 1 };
  const data = { mname: "ns.invalid", rname: "admin.invalid", ...timers };
  const authorities = [{ name: "cdn.test", type: "SOA", ttl: 1, data }];
  if (fault === "nothing") return { ...reply, flags: reply.flags | NXDOMAIN, authorities };
  if (fault === "private") records.A.push(FORBIDDEN);
  const answers = (records[type] ?? []).map((data) => ({ name, type, ttl: 1, data }));
  return answers.length > 0 ? { ...reply, answers } : { ...reply, authorities };
}
