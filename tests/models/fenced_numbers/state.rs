//! The state of the model: the records, the blocks that are not installed yet, and the numbers that
//! were given.

/// Numbers in a block.
pub(super) const BLOCK_SIZE: u8 = 2;

/// How far a sequence is raised after a restore: more numbers than the model ever reserves.
pub(super) const JUMP: u8 = 8;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// `sequences.hi`.
    pub(super) hi: u8,
    /// Running Redis processes.
    pub(super) processes: Vec<RedisProcess>,
    /// Reserved blocks that may still be installed; sorted.
    pub(super) uninstalled: Vec<Block>,
    /// Bit n: the number n was given.
    pub(super) given: u64,
    pub(super) last_fencing_token: u8,
    pub(super) redis_faults: u8,
    pub(super) restores: u8,
    pub(super) reservations: u8,
    pub(super) stops: u8,
    /// A lease expired or an API process was killed.
    pub(super) api_failed: bool,
    pub(super) duplicate: bool,
    pub(super) not_rising: bool,
    pub(super) gap: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct RedisProcess {
    pub(super) fencing_token: u8,
    pub(super) record: Option<Record>,
    pub(super) leased: bool,
    /// Every record that this process or its predecessors ever had, sorted. A snapshot or a replica
    /// may restore any of them.
    pub(super) past_records: Vec<Record>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Record {
    pub(super) last: u8,
    pub(super) hi: u8,
    pub(super) fencing_token: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Block {
    pub(super) lo: u8,
    pub(super) hi: u8,
    pub(super) fencing_token: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Allocate {
        process: usize,
    },
    Reserve {
        process: usize,
    },
    Install {
        process: usize,
        block: Block,
    },
    RedisRestarts {
        process: usize,
        with: Option<Record>,
    },
    RedisFailsOver {
        process: usize,
        with: Option<Record>,
    },
    /// The process was a replica for a while and is the primary again.
    RedisFailsBack {
        process: usize,
        with: Option<Record>,
    },
    RecordFlushed {
        process: usize,
    },
    LeaseExpires {
        process: usize,
    },
    ApiKilledBeforeInstall {
        block: Block,
    },
    SequencesRestored {
        to: u8,
    },
    CleanRestart {
        process: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// A number was given twice.
    Duplicate,
    /// A number was given after a higher one, although there was never more than one process at a
    /// time.
    NotRising,
    /// A number was left out although nothing failed.
    Gap,
}

impl State {
    pub(super) fn initial() -> Self {
        let process = RedisProcess {
            fencing_token: 0,
            record: None,
            leased: false,
            past_records: Vec::new(),
        };
        Self {
            hi: 0,
            processes: vec![process],
            uninstalled: Vec::new(),
            given: 0,
            last_fencing_token: 0,
            redis_faults: 0,
            restores: 0,
            reservations: 0,
            stops: 0,
            api_failed: false,
            duplicate: false,
            not_rising: false,
            gap: false,
        }
    }

    pub(super) fn give(&mut self, number: u8) {
        let without_failures = self.redis_faults == 0 && self.restores == 0 && !self.api_failed;
        self.duplicate |= self.given & (1 << number) != 0;
        self.not_rising |= self.processes.len() == 1 && self.given >> number > 1;
        self.gap |= without_failures && u32::from(number) != self.given.count_ones() + 1;
        self.given |= 1 << number;
    }

    pub(super) fn has(&self, violation: Violation) -> bool {
        match violation {
            Violation::Duplicate => self.duplicate,
            Violation::NotRising => self.not_rising,
            Violation::Gap => self.gap,
        }
    }
}

impl RedisProcess {
    pub(super) fn set_record(&mut self, record: Record) {
        self.record = Some(record);
        if let Err(place) = self.past_records.binary_search(&record) {
            self.past_records.insert(place, record);
        }
    }

    pub(super) fn install(&mut self, block: Block, token_check: bool) {
        if token_check && self.fencing_token != block.fencing_token {
            return;
        }
        let own = self
            .record
            .filter(|record| record.fencing_token == self.fencing_token);
        match own {
            Some(record) if block.lo < record.hi => return,
            Some(record) if block.lo == record.hi => self.set_record(Record {
                hi: block.hi,
                ..record
            }),
            _ => self.set_record(Record {
                last: block.lo,
                hi: block.hi,
                fencing_token: self.fencing_token,
            }),
        }
        self.leased = false;
    }
}
