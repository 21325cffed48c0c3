// SPDX-License-Identifier: Apache-2.0
/** Decodes zones whose queries are answered by other resolvers. */
import { fault } from "../../../base/common/faults.ts";
import { type Path, valueAt } from "../place.ts";
import type { ZoneFields } from "../schema/schema.ts";
import { parseServer, type ServerAddress } from "../server-address.ts";
import type { AccessRule, Zone, ZoneTransfer } from "../types.ts";
import { accessOf, type TransferContext } from "./decode-transfer.ts";

/** An open forwarder would let attackers send large answers to forged addresses. */
const ALLOWED_PREFIXES = [
  "127.0.0.0/8",
  "10.0.0.0/8",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "::1/128",
  "fc00::/7",
  "fe80::/10",
];

const ALLOWED: readonly AccessRule[] = ALLOWED_PREFIXES.map((prefix) => {
  return { prefix, key: null, tls: false };
});

const FORWARD_KEYS = ["forward", "allowForward"];

/** Nothing of the zone is here, so nothing of it can be exchanged. */
const NOTHING: ZoneTransfer = {
  primaries: [],
  notify: [],
  catalog: null,
  steered: "refuse",
  allowTransfer: [],
  allowNotify: [],
  allowUpdate: [],
};

interface ForwardOptions {
  /** The document: what the operator wrote. */
  readonly raw: unknown;
  readonly transfer: TransferContext;
}

/** Null for a zone that has data here. `inFolder`: a file of the zone in a zone folder. */
export function decodeForward(
  apex: string,
  fields: Pick<ZoneFields, "forward" | "allowForward">,
  path: Path,
  inFolder: string | undefined,
  { raw, transfer: context }: ForwardOptions,
): Zone | null {
  const { faults, placeOf } = context;
  const { forward, allowForward } = fields;
  if (forward === undefined) {
    if (allowForward === undefined) return null;
    const detail = "allowForward has no effect without forward";
    faults.push(fault("CONFIG_NO_EFFECT", placeOf([...path, "allowForward"], "key"), detail));
    return null;
  }
  const others = Object.keys(valueAt(raw, path) ?? {}).filter((key) => !FORWARD_KEYS.includes(key));
  const wrong = [
    ...others.map((key) => [key, key] as const),
    ...(inFolder === undefined ? [] : [["forward", `the file ${inFolder}`] as const]),
  ];
  for (const [key, what] of wrong) {
    const detail = `a forwarded zone has no records of its own, so it cannot have ${what}`;
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf([...path, key], "key"), detail));
  }
  const upstreams = forward
    .map((text) => parseServer(text, 53))
    .filter((server): server is ServerAddress => typeof server !== "string");
  const allow =
    allowForward === undefined
      ? ALLOWED
      : accessOf(allowForward, [...path, "allowForward"], context);
  return { apex, file: "", steered: [], transfer: NOTHING, forward: { upstreams, allow } };
}
