//! A map on redb. Each write is one transaction on two tables: the values, and an index from values to keys.

use redb::{Database, Durability, Error, ReadableDatabase, ReadableTable, ReadableTableMetadata, TableDefinition};

const VALUES: TableDefinition<u64, &[u8]> = TableDefinition::new("values");
const INDEX: TableDefinition<&[u8], u64> = TableDefinition::new("index");

/// A map in which no two keys have the same value.
pub struct Store {
    database: Database,
    durability: Durability,
}

impl Store {
    /// Creates the tables if they are missing, and checks that they agree.
    pub fn new(database: Database, durability: Durability) -> Result<Self, Error> {
        let transaction = database.begin_write()?;
        {
            let (values, index) = (transaction.open_table(VALUES)?, transaction.open_table(INDEX)?);
            let mut indexed = 0;
            for entry in values.iter()? {
                let (key, value) = entry?;
                indexed += u64::from(index.get(value.value())?.is_some_and(|found| found.value() == key.value()));
            }
            if (values.len()?, index.len()?) != (indexed, indexed) {
                return Err(Error::Corrupted("a transaction has changed only one of the tables".to_owned()));
            }
        }
        transaction.commit()?;
        Ok(Self { database, durability })
    }

    /// Returns the value of `key`.
    pub fn get(&self, key: u64) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.database.begin_read()?.open_table(VALUES)?.get(key)?.map(|value| value.value().to_vec()))
    }

    /// Sets the value of `key`, and commits.
    pub fn put(&self, key: u64, value: &[u8]) -> Result<(), Error> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(self.durability)?;
        {
            let (mut values, mut index) = (transaction.open_table(VALUES)?, transaction.open_table(INDEX)?);
            if let Some(old) = values.insert(key, value)? {
                index.remove(old.value())?;
            }
            index.insert(value, key)?;
        }
        Ok(transaction.commit()?)
    }
}
