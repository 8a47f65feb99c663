//! The parts that batches and snapshots share.

use crate::codec::{Reader, Writer};
use crate::{
    Credential, DecodeError, GrantOptions, Holder, Instance, Key, Name, Namespace, NamespaceSettings,
    POOL_SLOTS_MAX, Role, SecretHash, Successor, Time, Ttl,
};

/// The size of the shortest encoded name.
const NAME_BYTES_MIN: usize = 2 + 1;
/// The flags of a credential.
const REVOKED: u8 = 1;
const DATED: u8 = 2;

impl Writer<'_> {
    pub(crate) fn time(&mut self, time: Time) {
        self.u64(time.as_nanos());
    }

    pub(crate) fn ttl(&mut self, ttl: Ttl) {
        self.u64(ttl.as_nanos());
    }

    pub(crate) fn key(&mut self, key: &Key) {
        self.text(key.namespace.as_str());
        self.text(key.name.as_str());
    }

    pub(crate) fn successor(&mut self, successor: &Successor) {
        self.text(successor.holder.as_str());
        self.u64(successor.instance.0);
        self.ttl(successor.ttl);
        self.ttl(successor.confirm);
    }

    pub(crate) fn grant_options(&mut self, options: GrantOptions) {
        self.u8(u8::from(options.needs_instance));
        self.option(options.pool_size, Writer::u32);
    }

    pub(crate) fn limits(&mut self, limits: &NamespaceSettings) {
        self.ttl(limits.ttl_min);
        self.ttl(limits.ttl_max);
        self.ttl(limits.cooldown);
        self.u64(limits.leases_max);
        self.u32(limits.history_max);
    }

    pub(crate) fn credential(&mut self, it: &Credential) {
        self.bytes(&it.hash.0);
        self.text(it.principal.as_str());
        self.u8(it.role.number());
        self.option(it.namespace.as_ref(), |writer, namespace| writer.text(namespace.as_str()));
        self.option(it.lease.as_ref(), |writer, lease| writer.text(lease.as_str()));
        self.bytes(&it.audience.to_le_bytes());
        self.option(it.expires, Writer::u64);
        let revoked = if it.revoked { REVOKED } else { 0 };
        match it.created_ms {
            Some(created_ms) => {
                self.u8(revoked | DATED);
                self.u64(created_ms);
            }
            None => self.u8(revoked),
        }
        self.option(it.claims_per_second, Writer::u32);
        if it.role == Role::App {
            self.u32(it.leases.len() as u32);
            it.leases.iter().for_each(|lease| self.text(lease.as_str()));
        }
    }
}

impl Reader<'_> {
    pub(crate) fn time(&mut self) -> Result<Time, DecodeError> {
        self.u64().map(Time::from_nanos)
    }

    pub(crate) fn ttl(&mut self) -> Result<Ttl, DecodeError> {
        self.u64().map(Ttl::from_nanos)
    }

    pub(crate) fn key(&mut self) -> Result<Key, DecodeError> {
        Ok(Key { namespace: self.namespace()?, name: self.text(Name::stored)? })
    }

    fn namespace(&mut self) -> Result<Namespace, DecodeError> {
        let last = self.namespace.take();
        let namespace = self.text(|text| match last {
            Some(last) if last.as_str() == text => Some(last),
            _ => Namespace::stored(text),
        })?;
        self.namespace = Some(namespace.clone());
        Ok(namespace)
    }

    pub(crate) fn successor(&mut self) -> Result<Successor, DecodeError> {
        Ok(Successor {
            holder: self.text(Holder::stored)?,
            instance: Instance(self.u64()?),
            ttl: self.ttl()?,
            confirm: self.ttl()?,
            options: GrantOptions::default(),
        })
    }

    pub(crate) fn grant_options(&mut self) -> Result<GrantOptions, DecodeError> {
        let options = GrantOptions { needs_instance: self.flag()?, pool_size: self.option(Reader::u32)? };
        let is_valid = options.pool_size.is_none_or(|size| (1..=POOL_SLOTS_MAX).contains(&size));
        if is_valid { Ok(options) } else { self.damaged_before(4) }
    }

    pub(crate) fn limits(&mut self) -> Result<NamespaceSettings, DecodeError> {
        let limits = NamespaceSettings {
            ttl_min: self.ttl()?,
            ttl_max: self.ttl()?,
            cooldown: self.ttl()?,
            leases_max: self.u64()?,
            history_max: self.u32()?,
        };
        Ok(limits)
    }

    pub(crate) fn credential(&mut self) -> Result<Credential, DecodeError> {
        let hash = SecretHash(self.array()?);
        let principal = self.text(Holder::stored)?;
        let Some(role) = Role::numbered(self.u8()?) else { return self.damaged_before(1) };
        let namespace = self.option(|reader| reader.text(Namespace::stored))?;
        let lease = self.option(|reader| reader.text(Name::stored))?;
        let audience = u128::from_le_bytes(self.array()?);
        let expires = self.option(Reader::u64)?;
        let flags = self.u8()?;
        if flags & !(REVOKED | DATED) != 0 {
            return self.damaged_before(1);
        }
        let revoked = flags & REVOKED != 0;
        let created_ms = if flags & DATED != 0 { Some(self.u64()?) } else { None };
        let claims_per_second = self.option(Reader::u32)?;
        let count = if role == Role::App { self.count(NAME_BYTES_MIN)? } else { 0 };
        let leases = (0..count).map(|_| self.text(Name::stored)).collect::<Result<_, _>>()?;
        Ok(Credential {
            hash,
            principal,
            role,
            namespace,
            lease,
            leases,
            audience,
            created_ms,
            expires,
            revoked,
            claims_per_second,
        })
    }
}
