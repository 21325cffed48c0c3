// SPDX-License-Identifier: Apache-2.0
/**
 * Asks a secondary for the serial of a zone, over TCP or TLS, with the key and the source address of
 * its NOTIFY. If that fails it asks again without them: a wrong key or source is a usual cause of a
 * stale secondary, but does not prove that it is stale.
 */
import { Rcode } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { TsigKey } from "../../dns/protocol/tsig.ts";
import { askSoa, CLIENT_LIMITS, type SoaAnswer } from "../../runtime/net/zone-client.ts";
import { NOTIFY_WAIT_MS } from "../../serving/transfer/notify.ts";
import type { SerialFinding } from "../../serving/transfer/serial-checks.ts";
import type { Remote } from "../../steering/resource/types.ts";
import { isNotifiedOverTls } from "./notify-tls.ts";

const LIMITS = {
  ...CLIENT_LIMITS,
  connectMs: NOTIFY_WAIT_MS,
  idleMs: NOTIFY_WAIT_MS,
  wholeMs: NOTIFY_WAIT_MS,
};

/** An answer without the SOA and with one of these codes shows that the server lacks the zone. */
const NO_DATA_RCODES: readonly (number | undefined)[] = [
  Rcode.NOERROR,
  Rcode.SERVFAIL,
  Rcode.NXDOMAIN,
];

export type AskSerial = (
  remote: Remote,
  apex: string,
  signal: AbortSignal,
) => Promise<SerialFinding>;

/** The addresses of a remote are tried in turn, beginning with the one that answered last. */
export function createSerialQuery(keyOfId: (id: string) => TsigKey | null): AskSerial {
  const lastAnswering = new WeakMap<Remote, number>();

  return async (remote, apex, signal) => {
    const { addresses } = remote;
    const key = remote.key === null ? null : keyOfId(remote.key);
    const failures: SerialFinding[] = [];
    for (let step = 0; step < addresses.length; step += 1) {
      const index = ((lastAnswering.get(remote) ?? 0) + step) % addresses.length;
      const address = addresses[index]!;
      const tls = isNotifiedOverTls(remote, address) ? remote.tls : null;
      const finding = await askAddress({ ...remote, addresses: [address], tls }, key, apex, signal);
      if (!finding.isUnreadable) {
        lastAnswering.set(remote, index);
        return finding;
      }
      failures.push(finding);
    }
    return failures[0]!;
  };
}

/**
 * Chooses among the findings for the addresses of a name server the one that is farthest from our
 * serial. An unreadable one comes last, because this machine may lack its address family.
 */
export function chooseWorstFinding(
  findings: readonly SerialFinding[],
  ours: number,
): SerialFinding {
  const distance = ({ serial, isUnreadable }: SerialFinding): number => {
    if (serial === null) return isUnreadable ? -1 : 2 ** 32;
    return Math.abs((serial - ours) | 0);
  };
  return findings.reduce((a, b) => (distance(b) > distance(a) ? b : a));
}

async function askAddress(
  remote: Remote,
  key: TsigKey | null,
  apex: string,
  signal: AbortSignal,
): Promise<SerialFinding> {
  const name = nameFromText(apex)!;
  const first = answerToFinding(await askSoa({ remote, key, signal }, name, LIMITS));
  const extras = [
    ...(key === null ? [] : [`with the key ${remote.key}`]),
    ...(remote.source === null ? [] : [`from ${remote.source}`]),
  ];
  if (!first.isUnreadable || extras.length === 0) return first;

  const plainServer = { remote: { ...remote, source: null }, key: null, signal };
  const second = answerToFinding(await askSoa(plainServer, name, LIMITS));
  if (second.error === first.error) return second;
  const errors = [second.error ?? [], `a query ${extras.join(" ")} fails: ${first.error}`];
  return { ...second, error: errors.flat().join("; ") };
}

function answerToFinding(answer: SoaAnswer): SerialFinding {
  if (answer.kind === "soa") return { serial: answer.serial, isUnreadable: false, error: null };
  const isUnreadable = !NO_DATA_RCODES.includes(answer.rcode);
  return { serial: null, isUnreadable, error: answer.reason };
}
