// SPDX-License-Identifier: Apache-2.0
/**
 * Mock endpoints with their agents. The load of video.example.org is a closed loop: a machine
 * reports the demand of the clients that the servers send to it.
 */
import { createServer } from "node:http";
import { type Model, ownerOf } from "./model.ts";

/** Endpoints of the bystanders. */
export const CALM = { ams: "198.51.100.201", sjc: "198.51.100.202" };
export const CALM_V6 = { ams: "2001:db8:e::201", sjc: "2001:db8:e::202" };
/** Endpoints of video.example.org. All of its clients are near lhr. */
export const VIDEO = { lhr1: "198.51.100.211", lhr2: "198.51.100.212", cdg1: "198.51.100.213" };
/** Endpoints of managed.calm.example, as the files have them. */
export const MANAGED = { one: "203.0.113.1", two: "203.0.113.2" };
/** Endpoints of neighbour.example.org, by POP. */
export const NEIGHBOUR = { fra: "198.51.100.221", ams: "198.51.100.222" };
/** A machine whose probes never pass. */
export const SILENT = "198.51.100.223";
export const LHR_CAPACITY = 1000;
const CDG_CAPACITY = 10_000;

export interface Endpoints {
  /** Load of all clients together. */
  demand: number;
  /** It has changed since the last calm. */
  hasMoved: boolean;
  /** Part of the clients that each server sends to lhr. */
  readonly lhrShares: Map<string, number>;
  /** How the agent of lhr1 fails: it gives no answer, or this text as its load. */
  agentFault: string | null;
  /** Addresses that have had a request. */
  readonly asked: Set<string>;
}

export function lhrLoad({ demand, lhrShares }: Endpoints): number {
  const shares = [...lhrShares.values()];
  return shares.length === 0 ? demand : (demand * shares.reduce((a, b) => a + b)) / shares.length;
}

export function startEndpoints(model: Model, demand: number): Endpoints {
  const endpoints: Endpoints = {
    demand,
    hasMoved: false,
    lhrShares: new Map(),
    agentFault: null,
    asked: new Set(),
  };
  createServer((request, response) => {
    const address = request.socket.localAddress!.replace("::ffff:", "");
    endpoints.asked.add(address);
    if (request.url !== "/load") {
      const isDead = address === SILENT || model.dead.has(ownerOf(address)!);
      response.writeHead(isDead ? 503 : 200).end();
      return;
    }
    const fault = address === VIDEO.lhr1 ? endpoints.agentFault : null;
    if (fault === "silent") return;
    const isLhr = address !== VIDEO.cdg1;
    const load = isLhr ? lhrLoad(endpoints) / 2 : endpoints.demand - lhrLoad(endpoints);
    const capacity = isLhr ? LHR_CAPACITY / 2 : CDG_CAPACITY;
    response.end(`{"load": ${fault ?? load}, "capacity": ${capacity}}`);
  }).listen(80, "::");
  return endpoints;
}
