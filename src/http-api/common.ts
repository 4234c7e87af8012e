/** An object with arbitrary keys, such as arguments, headers or settings. */
export type Table = Readonly<Record<string, unknown>>;

export type NameInVhost = { readonly vhost: string; readonly name: string };

export type Page<Row> = {
  /** The number of rows that match the filter, on all pages together. */
  readonly filtered_count: number;
  readonly item_count: number;
  readonly page: number;
  readonly page_count: number;
  readonly page_size: number;
  readonly total_count: number;
  readonly items: readonly Row[];
};

/** An array of all rows, or one page of them if the query has `page`. */
export type List<Row> = readonly Row[] | Page<Row>;

export type Sample = {
  readonly sample: number;
  /** When the sample was taken, in milliseconds since 1970. */
  readonly timestamp: number;
  /** For a counter, its average increase per second since the previous sample. */
  readonly rate?: number;
  /** For a counter, its highest increase per second since the previous sample. */
  readonly peak?: number;
};

/** The past values of a statistic, the newest first. They are present only if the query asks for samples. */
export type Sampled = { readonly avg?: number; readonly avg_rate?: number; readonly samples?: readonly Sample[] };

/** The change of a statistic per second. `measured` is false while the rate is not known yet. */
export type Rate = Sampled & { readonly rate: number; readonly measured?: boolean };

/** Statistics, each with its rate of change in the field `NAME_details`. */
export type Rated<Name extends string> = Readonly<Record<Name, number> & Record<`${Name}_details`, Rate>>;

export type Lengths = Rated<'messages' | 'messages_ready' | 'messages_unacknowledged'>;

export type MessageStats = Rated<
  'publish' | 'confirm' | 'return_unroutable' | 'drop_unroutable' | 'redeliver' | 'ack'
> &
  Rated<'deliver' | 'deliver_no_ack' | 'get' | 'get_no_ack' | 'get_empty' | 'deliver_get'>;

/** The causes of a refusal that its status does not tell. `CallApi` sends them in the fact `code`. */
export type RefusalCode = 'INEQUIVALENT' | 'NOT_IMPLEMENTED';
