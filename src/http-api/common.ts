/** Arguments, headers or settings, with any names. */
export type Table = Readonly<Record<string, unknown>>;

export type NameInVhost = { readonly vhost: string; readonly name: string };

export type Page<Row> = {
  /** The number of rows that match the filter. */
  readonly filtered_count: number;
  readonly item_count: number;
  readonly page: number;
  readonly page_count: number;
  readonly page_size: number;
  readonly total_count: number;
  readonly items: readonly Row[];
};

/** All rows, or with `?page` one page of them. */
export type List<Row> = readonly Row[] | Page<Row>;

export type Sample = {
  readonly sample: number;
  readonly timestamp: number;
  /** The average growth of a counter per second since the previous sample. */
  readonly rate?: number;
  /** The highest growth per second since the previous sample. */
  readonly peak?: number;
};

/** Past values of a number, the newest first, if the query asks for them. */
export type Sampled = { readonly avg?: number; readonly avg_rate?: number; readonly samples?: readonly Sample[] };

/** The change of a number per second. `measured` is false while it is unknown. */
export type Rate = Sampled & { readonly rate: number; readonly measured?: boolean };

/** Numbers, each with its rate in `NAME_details`. */
export type Rated<Name extends string> = Readonly<Record<Name, number> & Record<`${Name}_details`, Rate>>;

export type Lengths = Rated<'messages' | 'messages_ready' | 'messages_unacknowledged'>;

export type MessageStats = Rated<
  'publish' | 'confirm' | 'return_unroutable' | 'drop_unroutable' | 'redeliver' | 'ack'
> &
  Rated<'deliver' | 'deliver_no_ack' | 'get' | 'get_no_ack' | 'get_empty' | 'deliver_get'>;

/** The causes of a refusal that its status does not tell. `CallApi` sends them in the fact `code`. */
export type RefusalCode = 'INEQUIVALENT' | 'NOT_IMPLEMENTED';
