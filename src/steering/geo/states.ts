// SPDX-License-Identifier: Apache-2.0
/** The codes (ISO 3166-2) of the states of large countries, for databases that have only their names. */

/** By country: each state's code, then its English names and former codes, separated by `/`. */
const ROWS = {
  AU: `ACT Australian Capital Territory, NSW New South Wales, NT Northern Territory, QLD Queensland,
    SA South Australia, TAS Tasmania, VIC Victoria, WA Western Australia`,
  BR: `AC Acre, AL Alagoas, AM Amazonas, AP Amapa, BA Bahia, CE Ceara, DF Distrito Federal/Federal District,
    ES Espirito Santo, GO Goias, MA Maranhao, MG Minas Gerais, MS Mato Grosso do Sul, MT Mato Grosso, PA Para,
    PB Paraiba, PE Pernambuco, PI Piaui, PR Parana, RJ Rio de Janeiro, RN Rio Grande do Norte, RO Rondonia,
    RR Roraima, RS Rio Grande do Sul, SC Santa Catarina, SE Sergipe, SP Sao Paulo, TO Tocantins`,
  CA: `AB Alberta, BC British Columbia, MB Manitoba, NB New Brunswick, NL Newfoundland and Labrador, NS Nova Scotia,
    NT Northwest Territories, NU Nunavut, ON Ontario, PE Prince Edward Island, QC Quebec, SK Saskatchewan,
    YT Yukon`,
  CN: `AH Anhui, BJ Beijing, CQ Chongqing, FJ Fujian, GD Guangdong, GS Gansu, GX Guangxi, GZ Guizhou, HA Henan,
    HB Hubei, HE Hebei, HI Hainan, HL Heilongjiang, HN Hunan, JL Jilin, JS Jiangsu, JX Jiangxi, LN Liaoning,
    NM Inner Mongolia, NX Ningxia, QH Qinghai, SC Sichuan, SD Shandong, SH Shanghai, SN Shaanxi, SX Shanxi,
    TJ Tianjin, XJ Xinjiang, XZ Tibet, YN Yunnan, ZJ Zhejiang`,
  IN: `AN Andaman and Nicobar, AP Andhra Pradesh, AR Arunachal Pradesh, AS Assam, BR Bihar, CG Chhattisgarh/CT,
    CH Chandigarh, DH Dadra and Nagar Haveli and Daman and Diu, DL Delhi/National Capital Territory of Delhi,
    GA Goa, GJ Gujarat, HP Himachal Pradesh, HR Haryana, JH Jharkhand, JK Jammu and Kashmir, KA Karnataka,
    KL Kerala, LA Ladakh, LD Lakshadweep, MH Maharashtra, ML Meghalaya, MN Manipur, MP Madhya Pradesh,
    MZ Mizoram, NL Nagaland, OD Odisha/OR, PB Punjab, PY Puducherry, RJ Rajasthan, SK Sikkim, TN Tamil Nadu,
    TR Tripura, TS Telangana/TG, UK Uttarakhand/UT, UP Uttar Pradesh, WB West Bengal`,
  RU: `AD Adygeya, AL Altai, ALT Altai Krai/Altay Kray, AMU Amur, ARK Arkhangelsk/Arkhangelskaya, AST Astrakhan,
    BA Bashkortostan, BEL Belgorod, BRY Bryansk, BU Buryatiya, CE Chechnya, CHE Chelyabinsk, CHU Chukotka,
    CU Chuvashia/Chuvash, DA Dagestan, IN Ingushetiya, IRK Irkutsk, IVA Ivanovo, KAM Kamchatka,
    KB Kabardino-Balkariya, KC Karachayevo-Cherkesiya, KDA Krasnodar/Krasnodarskiy, KEM Kemerovo/Kuzbass,
    KGD Kaliningrad, KGN Kurgan, KHA Khabarovsk, KHM Khanty-Mansia, KIR Kirov, KK Khakasiya, KL Kalmykiya,
    KLU Kaluga, KO Komi, KOS Kostroma, KR Karelia, KRS Kursk, KYA Krasnoyarsk/Krasnoyarskiy,
    LEN Leningrad/Leningradskaya, LIP Lipetsk, MAG Magadan, ME Mariy-El, MO Mordoviya, MOS Moscow Oblast,
    MOW Moscow, MUR Murmansk, NEN Nenets, NGR Novgorod, NIZ Nizhny Novgorod, NVS Novosibirsk, OMS Omsk,
    ORE Orenburg, ORL Oryol/Orel, PER Perm, PNZ Penza, PRI Primorye/Primorskiy (Maritime), PSK Pskov, ROS Rostov,
    RYA Ryazan, SA Sakha, SAK Sakhalin, SAM Samara, SAR Saratov/Saratovskaya,
    SE North Ossetia/North Ossetia-Alania, SMO Smolensk/Smolenskaya, SPE St Petersburg, STA Stavropol,
    SVE Sverdlovsk, TA Tatarstan, TAM Tambov, TOM Tomsk, TUL Tula, TVE Tver, TY Tyva, TYU Tyumen, UD Udmurtiya,
    ULY Ulyanovsk, VGG Volgograd, VLA Vladimir, VLG Vologda, VOR Voronezh/Voronezj, YAN Yamalo-Nenets,
    YAR Yaroslavl/Jaroslavl, YEV Jewish, ZAB Transbaikal/Zabaykalskiy (Transbaikal)`,
  US: `AK Alaska, AL Alabama, AR Arkansas, AZ Arizona, CA California, CO Colorado, CT Connecticut,
    DC District of Columbia/Washington DC, DE Delaware, FL Florida, GA Georgia, HI Hawaii, IA Iowa, ID Idaho,
    IL Illinois, IN Indiana, KS Kansas, KY Kentucky, LA Louisiana, MA Massachusetts, MD Maryland, ME Maine,
    MI Michigan, MN Minnesota, MO Missouri, MS Mississippi, MT Montana, NC North Carolina, ND North Dakota,
    NE Nebraska, NH New Hampshire, NJ New Jersey, NM New Mexico, NV Nevada, NY New York, OH Ohio, OK Oklahoma,
    OR Oregon, PA Pennsylvania, RI Rhode Island, SC South Carolina, SD South Dakota, TN Tennessee, TX Texas,
    UT Utah, VA Virginia, VT Vermont, WA Washington, WI Wisconsin, WV West Virginia, WY Wyoming`,
};

/**
 * Words that some databases add to a name. The full name is tried first: Moscow Oblast is not
 * Moscow.
 */
const GENERIC_WORDS =
  /\b(oblast|kra[iy]|republic|autonomous|okrug|region|territory|province|islands)\b/g;

const normalizeName = (name: string): string => name.normalize("NFD").toLowerCase();
const buildNameKey = (country: string, name: string): string =>
  `${country} ${name.replace(/[^a-z]/g, "")}`;

let codes: ReadonlyMap<string, string> | undefined;

function readCodes(): Map<string, string> {
  const codesByName = new Map<string, string>();
  for (const [country, rows] of Object.entries(ROWS)) {
    for (const [, code, names] of rows.matchAll(/([A-Z]+) ([^,]+)/g))
      for (const name of [code!, ...names!.split("/")])
        codesByName.set(buildNameKey(country, normalizeName(name)), code!);
  }
  return codesByName;
}

/** The code of a state by its name in a database; null if it is not known. */
export type StateCodes = (country: string, name: string) => string | null;

export const hasStateCodes = (country: string): boolean => Object.hasOwn(ROWS, country);

/** Null for other countries, and for a name that is not known. */
export function findStateCode(country: string, name: string): string | null {
  if (!hasStateCodes(country)) return null;
  codes ??= readCodes();
  const text = normalizeName(name);
  return (
    codes.get(buildNameKey(country, text)) ??
    codes.get(buildNameKey(country, text.replace(GENERIC_WORDS, ""))) ??
    null
  );
}

export function findStateName(country: string, code: string): string {
  const rows = hasStateCodes(country) ? ROWS[country as keyof typeof ROWS] : "";
  return new RegExp(`(?:^|,\\s+)${code} ([^,/]+)`).exec(rows)?.[1] ?? code;
}
