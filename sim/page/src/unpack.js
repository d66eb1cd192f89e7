// Reads the events of a run, which sim/src/analysis/report/page/packing.rs has packed into rows of numbers.

/** The data of a run, with an object for each event. Data without `values` is not packed. */
export function unpack({ values, ...data }) {
  if (data.beside) data.beside = unpack(data.beside);
  if (!values) return data;
  const valueOf = (number) => (number < 0 ? values[-number - 1] : number);
  data.events = data.events.map((row) => {
    const event = {};
    valueOf(row[0]).forEach((name, place) => { event[name] = valueOf(row[place + 1]); });
    return event;
  });
  return data;
}
