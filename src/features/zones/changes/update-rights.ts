// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the rights of a key to an UPDATE (RFC 3007 §3.1).
 *
 * As in BIND and Knot, the rights apply only to the update section, and are checked before the
 * prerequisites. Prerequisites may test any name, because a query could do so too.
 */
import { Type, typeText } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { isSubdomain, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import {
  formatSenderAddress,
  identifyRequestSender,
} from "../../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import type { Asked } from "../../../runtime/threads/transfer/requests.ts";
import type { UpdateView } from "../../../serving/transfer/update.ts";
import { evaluateZoneRights } from "../../../steering/resource/rights.ts";
import type { Rights } from "../../../steering/resource/types.ts";

/**
 * Creates the checks of rights for one signed UPDATE. The commit calls `guard` at each attempt,
 * because the types at a name may change between attempts. If the last attempt was denied,
 * `reportDenial` logs the reason and returns it.
 */
export function createUpdateGuard(context: TransferContext, asked: Asked, apex: string) {
  const id = identifyRequestSender(context, asked).key!;
  const rights = context.wanted().keys.find((key) => key.id === id)?.rights;
  let reason: string | null = null;

  return {
    guard(view: UpdateView): string | null {
      if (rights) reason = whyDenied({ id, rights }, apex, asked.message.authorities, view);
      return reason;
    },
    /**
     * Deleting a DS needs the right to that type. Otherwise a key for NS alone could make a child
     * zone insecure.
     */
    mayDeleteDs(owner: Uint8Array): boolean {
      if (!rights) return true;

      const deletion = { owner, type: Type.DS };
      return whyDenied({ id, rights }, apex, [deletion], { types: () => [Type.DS] }) === null;
    },
    reportDenial(): string | null {
      if (reason === null) return null;

      context.log.info(
        { zone: apex, key: id, from: formatSenderAddress(asked), reason },
        "UPDATE refused",
      );
      auditUpdate(context, asked, apex, reason);
      return reason;
    },
  };
}

export function auditUpdate(
  context: TransferContext,
  asked: Asked,
  apex: string,
  denial: string | null,
): void {
  const names = asked.message.authorities.map(
    ({ owner, type }) => `${nameToText(owner)} ${typeText(type)}`,
  );
  const sender = {
    key: identifyRequestSender(context, asked).key!,
    from: formatSenderAddress(asked),
  };
  const { follower } = asked.job;
  const rrsets = [...new Set(names)].join("; ");
  context.report({ kind: "update-audited", apex, ...sender, follower, denial, rrsets });
}

export function whyDenied(
  key: { readonly id: string; readonly rights: Rights },
  zone: string,
  changes: readonly Pick<ResourceRecord, "owner" | "type">[],
  view: Pick<UpdateView, "types">,
): string | null {
  const apex = nameFromText(zone)!;
  const rights = evaluateZoneRights(key.rights, apex);

  // Names outside the zone are left to the UPDATE itself, which answers NOTZONE.
  const inZone = changes.filter(({ owner }) => isSubdomain(owner, apex));
  const denied = rights.firstDenied(inZone, (owner) => view.types(owner));
  if (denied !== null) return `The key ${key.id} may not change ${denied} in the zone ${zone}`;
  return rights.mayRead ? null : `The key ${key.id} has no rights in the zone ${zone}`;
}
