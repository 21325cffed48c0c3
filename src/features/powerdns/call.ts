// SPDX-License-Identifier: Apache-2.0
/**
 * The argument that every operation of the PowerDNS API gets, with helpers that read the zone, the
 * body and the query parameters of its request.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import type { Problem, Reply } from "../../runtime/http/problem.ts";
import { mayRead, refuseManage } from "../../runtime/http/rights.ts";
import type { RouteRequest } from "../../runtime/http/route.ts";
import { type Fields, nameOfId, Refusal } from "../../runtime/powerdns/fields.ts";
import type { ZoneResource } from "../zones/resource.ts";
import type { ZoneService } from "../zones/service.ts";

export interface Call {
  readonly host: Host;
  readonly zones: ZoneService;
  readonly request: RouteRequest;
  /** The parsed body. */
  readonly document: () => Promise<Fields>;
  /** The operation adds the fields here that the audit log should show of the body. */
  readonly audited: Record<string, unknown>;
}

/** Throws the refusal of a check of rights, if there is one. */
export function requireRight(refusal: Reply | null): void {
  if (refusal !== null) throw new Refusal((refusal.document as Problem).detail, refusal.status);
}

/**
 * Returns the zone that the path names, and checks the caller's rights. A zone that the caller may
 * not read gives 404 and not 403, because certbot tries the parents of a name until one is a zone,
 * and goes on only after a 404.
 */
export function requireZone(
  { zones, request }: Call,
  need: "read" | "manage" = "read",
): ZoneResource {
  const apex = nameOfId(request.params["id"] ?? "");
  const zone = mayRead(request, apex) ? zones.resource(apex) : null;
  if (zone === null || !isShown(zone)) throw new Refusal(`There is no zone ${apex}`, 404);
  if (need === "manage") requireRight(refuseManage(request, apex));
  return zone;
}

/**
 * Parses a body that may contain a secret. The parser's error message is replaced, because it
 * quotes the text, and the audit log would keep that.
 */
export function parseSecretBody({ document }: Call): Promise<Fields> {
  return document().catch((error: unknown) => {
    throw error instanceof Refusal
      ? new Refusal("The body is not a JSON object.", error.status)
      : error;
  });
}

/** Forwarded zones are hidden from this API, because they have no records on this server. */
export const isShown = ({ role }: ZoneResource): boolean => role !== "forward";

export function readQueryParameter({ request }: Call, name: string): string | undefined {
  const value = (request.query as Fields)[name];
  if (value === undefined || typeof value === "string") return value;
  throw new Refusal(`${name}: is given twice`);
}
