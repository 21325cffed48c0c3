// SPDX-License-Identifier: Apache-2.0
/** Limits of the request that creates a zone. The console knows them, to refuse a file before it is sent. */

/** They are checked by the thread that also does failover. More can be added afterwards. */
export const NEW_RECORDS_MAX = 50_000;
/** Room for so many records as lines of a zone file. Octets. */
export const NEW_ZONE_BODY_MAX = 4 * 1024 * 1024;
