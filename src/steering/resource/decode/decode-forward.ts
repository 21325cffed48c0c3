// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the configuration of forwarded zones (`forward`), whose queries this server passes on to
 * other resolvers.
 */
import { fault } from "../../../base/common/faults.ts";
import { type Path, valueAt } from "../place.ts";
import type { ZoneFields } from "../schema/schema.ts";
import { parseServer, type ServerAddress } from "../server-address.ts";
import type { AccessRule, Zone, ZoneTransfer } from "../types.ts";
import { decodeAccessList } from "./decode-access.ts";
import type { TransferContext } from "./decode-remotes.ts";

/**
 * The default for `allowForward`: local clients only. An open forwarder would let attackers send
 * large answers to forged addresses.
 */
const ALLOWED_PREFIXES = [
  "127.0.0.0/8",
  "10.0.0.0/8",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "::1/128",
  "fc00::/7",
  "fe80::/10",
];

const DEFAULT_ALLOW: readonly AccessRule[] = ALLOWED_PREFIXES.map((prefix) => {
  return { prefix, key: null, tls: false };
});

const FORWARD_KEYS = ["forward", "allowForward"];

/** A forwarded zone has no data here, so it has no transfers or updates. */
const NO_TRANSFER: ZoneTransfer = {
  primaries: [],
  notify: [],
  catalog: null,
  steered: "refuse",
  allowTransfer: [],
  allowNotify: [],
  allowUpdate: [],
};

interface ForwardOptions {
  /** The configuration as the operator wrote it. */
  readonly raw: unknown;
  readonly transfer: TransferContext;
}

/**
 * Returns null for a zone that is not forwarded. `inFolder` is the zone's file in a zone folder, if
 * it has one.
 */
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

  const otherKeys = Object.keys(valueAt(raw, path) ?? {}).filter(
    (key) => !FORWARD_KEYS.includes(key),
  );
  const conflicts = [
    ...otherKeys.map((key) => [key, key] as const),
    ...(inFolder === undefined ? [] : [["forward", `the file ${inFolder}`] as const]),
  ];
  for (const [key, conflict] of conflicts) {
    const detail = `a forwarded zone has no records of its own, so it cannot have ${conflict}`;
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf([...path, key], "key"), detail));
  }

  const upstreams = forward
    .map((text) => parseServer(text, 53))
    .filter((server): server is ServerAddress => typeof server !== "string");
  const allow =
    allowForward === undefined
      ? DEFAULT_ALLOW
      : decodeAccessList(allowForward, [...path, "allowForward"], context);
  return { apex, file: "", steered: [], transfer: NO_TRANSFER, forward: { upstreams, allow } };
}
