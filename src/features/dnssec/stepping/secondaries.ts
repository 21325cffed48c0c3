// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the notified secondaries of a zone that lag behind this server, by querying their serials.
 * It also reads serials and RRsets from this server's own table.
 */
import { nameFromText } from "../../../dns/protocol/names.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import { createKeyring } from "../../../reconciler/reload/keyring.ts";
import { createNameServers } from "../../../runtime/threads/transfer/name-servers.ts";
import { findSourceNode, openSource } from "../../../serving/sign/source.ts";
import { unpackZone } from "../../../serving/table/packed-zone.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import type { ShardNode } from "../../../serving/table/shard-nodes.ts";
import { servedZone, zoneNode } from "../../../serving/table/zone-records.ts";
import { remoteFromAddressId } from "../../../steering/resource/address-remote.ts";
import type { Remote } from "../../../steering/resource/types.ts";
import type { Asker, Found } from "./ask.ts";
import type { Shared } from "./context.ts";

export interface Behind {
  /** The id or address of a remote, or the name in an NS record. */
  readonly name: string;
  /** It has answered, with another serial. */
  readonly isPresent: boolean;
}

export interface Secondaries {
  /** The serial that this server serves; null while the zone is not served. */
  serialOf(apex: string): number | null;
  /** An RRset as this server serves it; null while the zone is not served. */
  rrset(apex: string, name: Uint8Array, type: number): Found | null;
  /** Like `rrset`, from the first version of a zone while that waits for its publication. */
  unpublishedRRset(apex: string, name: Uint8Array, type: number): Found | null;
  /** Lists the secondaries that do not answer, or lack the version with `serial` or a later one. */
  behind(apex: string, serial: number): Promise<Behind[]>;
  close(): void;
}

export function createSecondaries({ host, zoneOf }: Shared, asker: Asker): Secondaries {
  const { memory, log, configuration } = host;
  // This thread publishes the table, so it cannot change during a read.
  const read = <T>(from: (root: number) => T): T => from(currentRoot(memory.control));
  const headerOf = (apex: string) =>
    read((root) => servedZone(memory.table, root, nameFromText(apex)!));

  const wanted = () => configuration.state.loaded.state;
  const remoteOf = (id: string): Remote | undefined =>
    wanted().remotes.find((remote) => remote.id === id) ?? remoteFromAddressId(id);
  const { listen } = host.data.node;
  const context = { memory, log, listen, watch: { read }, zoneOf, remoteOf, wanted };
  const nameServers = createNameServers(context, () => {});

  const secrets = createKeyring(() => {});
  const readTsigKey = ({ key: id }: Remote): TsigKey | null => {
    const [key] = secrets.read(
      configuration.desired().keys.filter((configured) => configured.id === id),
    );
    return key === undefined ? null : { ...key, name: nameFromText(key.name)! };
  };

  const serialOf = (apex: string): number | null => headerOf(apex)?.serial ?? null;
  return {
    serialOf,
    rrset(apex, name, type) {
      const zone = headerOf(apex);
      return zone && copyRRset(zoneNode(memory.table, zone, name), type);
    },
    unpublishedRRset(apex, name, type) {
      const waiting = host.loop.core.zones.get(apex)?.waiting;
      if (!waiting || headerOf(apex) !== null) return null;
      return copyRRset(findSourceNode(openSource(unpackZone(waiting), null), name), type);
    },
    async behind(apex, serial) {
      const servers = new Map(await nameServers.list(apex));
      for (const id of zoneOf(apex)?.transfer.notify ?? []) {
        const remote = remoteOf(id);
        if (remote !== undefined) servers.set(id, [remote]);
      }

      // A serial above ours belongs to another history of the zone. That secondary never transfers
      // our versions.
      const isGood = (theirs: number): boolean =>
        !serialNewer(serial, theirs) && !serialNewer(theirs, serialOf(apex) ?? serial);
      const ask = (remote: Remote) =>
        asker.serial(remote, readTsigKey(remote), nameFromText(apex)!);
      const check = async ([name, remotes]: [string, readonly Remote[]]): Promise<Behind[]> => {
        const serials = (await Promise.all(remotes.map(ask))).filter(
          (answer) => typeof answer === "number",
        );
        const isPresent = serials.length > 0;
        return isPresent && serials.every(isGood) ? [] : [{ name, isPresent }];
      };
      return (await Promise.all([...servers].map(check))).flat();
    },
    close: nameServers.close,
  };
}

function copyRRset(node: ShardNode | null, type: number): Found {
  const { rdatas = [], ttl = 0 } = node?.rrsets.get(type) ?? {};
  return { rdatas: rdatas.map((rdata) => rdata.slice()), ttlSecs: ttl };
}
