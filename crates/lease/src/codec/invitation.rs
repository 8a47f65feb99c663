//! Encodes and decodes invitations. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::{CredentialId, DecodeError, Invitation, InvitationPurpose, Joiner, SecretHash};

const SERVERS: u8 = 0;
const VOTERS: u8 = 1;
const REPLACE: u8 = 2;

impl Writer<'_> {
    pub(crate) fn invitation(&mut self, it: &Invitation) {
        self.bytes(&it.hash.0);
        self.option(it.creator.map(|id| id.0), Writer::u64);
        self.u64(it.expires);
        match it.purpose {
            InvitationPurpose::Servers => self.u8(SERVERS),
            InvitationPurpose::Voters(voters) => self.bytes(&[VOTERS, voters]),
            InvitationPurpose::Replace(member) => {
                self.u8(REPLACE);
                self.u64(member);
            }
        }
        self.u8(it.uses_left);
        self.u32(it.joiners.len() as u32);
        for joiner in &it.joiners {
            self.bytes(&joiner.key);
            self.u64(joiner.member);
        }
    }
}

impl Reader<'_> {
    pub(crate) fn invitation(&mut self) -> Result<Invitation, DecodeError> {
        let hash = SecretHash(self.array()?);
        let creator = self.option(Reader::u64)?.map(CredentialId);
        let expires = self.u64()?;
        let purpose = match self.u8()? {
            SERVERS => InvitationPurpose::Servers,
            VOTERS => InvitationPurpose::Voters(self.u8()?),
            REPLACE => InvitationPurpose::Replace(self.u64()?),
            _ => return self.damaged_before(1),
        };
        let uses_left = self.u8()?;
        let joiners =
            (0..self.count(32 + 8)?).map(|_| Ok(Joiner { key: self.array()?, member: self.u64()? }));
        Ok(Invitation {
            hash,
            creator,
            expires,
            purpose,
            uses_left,
            joiners: joiners.collect::<Result<_, _>>()?,
        })
    }
}
