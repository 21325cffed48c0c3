// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates by how many octets each kind of work makes the process grow, garbage included. The
 * memory budget admits work by these figures. The factors follow the peaks that
 * `bench/memory/budget.ts --needs` measures on a server with 1 GiB.
 *
 * If an estimate is too low, the memory guard has to stop the work. If it is too high, work is
 * refused that would fit. So estimates tend to be low for jobs, which can be stopped, and high for
 * changes, because a stored change has to be served.
 */

import type { Volume } from "../../common/volume.ts";
import { MIB } from "./room.ts";

/** A job in a thread, of which only the size of its files is known. */
export const estimateJob = (fileOctets: number): number => 14 * fileOctets;

/** A pack of small zones. */
export const PACK_NEED = 3 * MIB;

/** A job that compiles maps to compare them, or reads all files of a configuration. */
export const COMPARISON_NEED = 100 * MIB;

/** A map, from the size of its databases and lists. */
export const estimateMap = (fileOctets: number): number => COMPARISON_NEED + 4 * fileOctets;

/** A list of latencies or networks, whose text is split in one step that nothing can stop. */
export const estimateList = (textOctets: number): number => 6 * textOctets;

/** Reading and scanning a zone file. */
export const estimateScan = (textOctets: number): number => 2 * textOctets;

/** The rest of a build after the scan, with the copy in the table. */
export const estimateBuild = ({ records, octets }: Volume): number => 130 * records + 3 * octets;

/**
 * A whole build, from the octets that the zone takes in the table. Its records count too, because
 * the second address of a name takes little there, and as much as the first in a build.
 */
export const estimateRebuild = ({ records, octets }: Volume): number =>
  Math.max(450 * records, 6 * octets);

/** The most that the addon takes to build a secondary zone from its wire form. */
export const estimateWireBuild = (wireOctets: number): number => 12 * wireOctets;

/** The same from a text. */
export const estimateTextBuild = (textOctets: number): number => 24 * textOctets;

/** An incoming transfer of a whole zone, with its build. */
export const estimateTransfer = (zone: Volume): number =>
  estimateBuild(zone) + 50 * zone.records + 3 * zone.octets;

/** Signing so many names. */
export const estimateSigning = (names: number): number => 1200 * names;

/** Records as objects, as a request or a comparison holds them. */
export const estimateObjects = ({ records, octets }: Volume): number => 1000 * records + 3 * octets;

/** A change of some thousand records starts the transfer thread and two compilers, and grows their heaps. */
const estimateThreads = (records: number, octetsMax: number): number =>
  Math.min(octetsMax, 10_000 * records);

/** Making a zone from the records of a request, storing it and serving it. */
export const estimateNewZone = ({ records, octets }: Volume): number =>
  estimateThreads(records, 50 * MIB) + 4000 * records + 12 * octets;

/** Checking a change of records, storing it with its history, and serving it. */
export const estimateChange = ({ records, octets }: Volume): number =>
  estimateThreads(records, 90 * MIB) + 9000 * records + 14 * octets;

/** A request with a body of that size: parsing it, and all that it may lead to. */
export const estimateRequest = (bodyOctets: number) => ({
  needMin: 35 * bodyOctets,
  need: 250 * bodyOctets,
});

/** Parsing and checking a configuration. */
export const estimateConfiguration = (textOctets: number): number => 35 * textOctets;

/**
 * Adding this many zones, however small: the state that the threads keep for each, and the work of
 * adding it.
 */
export const estimateZones = (count: number): number => 3000 * count;

/** Reading a catalog zone with so many names. */
export const estimateCatalog = (names: number): number => 1300 * names;

/** The new files of a revision in the log of a cluster, in messages, and while they are put together again. */
export const estimateRevision = (fileOctets: number): number => 8 * fileOctets;

/** A second server during an upgrade: the least that it takes to answer, and its copy of the table. */
export const estimateSuccessor = (tableOctets: number): number => 80 * MIB + tableOctets;
