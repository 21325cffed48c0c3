// SPDX-License-Identifier: Apache-2.0
/**
 * Dispatches a request to its operation of the PowerDNS API. It reads the body for all of them, and
 * turns a thrown Refusal into a reply.
 */
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import type { RouteRequest } from "../../runtime/http/route.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import { type Fields, Refusal } from "../../runtime/powerdns/fields.ts";
import { service as zoneService } from "../zones/service.ts";
import { parseJsonBody, withBody } from "./body.ts";
import { type Call, readQueryParameter } from "./call.ts";
import * as cryptokeys from "./cryptokeys.ts";
import { changeZone, createZone, deleteZone } from "./manage.ts";
import { addMetadata, deleteMetadata, getMetadata, listMetadata, putMetadata } from "./metadata.ts";
import { changeRecords } from "./patch.ts";
import { exportZone, getZone, listZones, search } from "./read.ts";
import * as server from "./server.ts";
import { service } from "./service.ts";
import { getDocs } from "./swagger.ts";
import * as tsigkeys from "./tsigkeys.ts";

const operations = {
  ...server,
  ...cryptokeys,
  ...tsigkeys,
  getDocs,
  search,
  listZones,
  getZone,
  exportZone,
  createZone,
  changeZone,
  deleteZone,
  changeRecords,
  listMetadata,
  getMetadata,
  addMetadata,
  putMetadata,
  deleteMetadata,
} satisfies Record<string, (call: Call) => Reply | Promise<Reply>>;

export type Operation = keyof typeof operations;

export async function runPowerDnsOperation(
  operation: Operation,
  view: ControlView,
  request: RouteRequest,
): Promise<Reply> {
  const audited = {};
  const handle = async (octets: Buffer): Promise<Reply> => {
    let parsed: Promise<Fields> | null = null;
    const document = (): Promise<Fields> => {
      parsed ??= parseJsonBody(octets);
      return parsed;
    };

    const { host } = view.get(service);
    const call = { host, zones: view.get(zoneService), request, document, audited };
    // Other unknown parameters are ignored, but ignoring this one would make a change that the
    // client does not expect.
    if (readQueryParameter(call, "dryRun") !== undefined)
      throw new Refusal("dryRun: is not possible here");
    return operations[operation](call);
  };

  try {
    const { upload } = request;
    const reply = await (upload ? withBody(upload, handle) : handle(Buffer.alloc(0)));
    return { ...reply, audited };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    // The rest of a body that has stalled is not awaited.
    const headers: Record<string, string> = error.status === 408 ? { connection: "close" } : {};
    return { ...problemReply(error.status, error.message), headers, audited };
  }
}
