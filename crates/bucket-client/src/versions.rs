//! S3's `ListObjectVersions`. `object_store` lacks that call, so it only signs the request.

use std::collections::BTreeMap;
use std::time::Duration;

use external_storage::{Versions, check_name};
use http::{Method, Request};
use object_store::aws::AmazonS3;
use object_store::client::{HttpRequestBody, HttpService as _};
use object_store::path::Path;
use object_store::signer::{SignedUrlOptions, Signer as _};
use serde::Deserialize;

use crate::failure::Failure;
use crate::transport::Transport;

/// The id of a version that was written without versioning.
pub(crate) const NULL: &str = "null";
/// How long a signature is valid. S3 allows the clocks of other requests to differ as much.
const SIGNATURE_TIME: Duration = Duration::from_secs(900);

pub(crate) struct VersionLister {
    pub signer: AmazonS3,
    pub transport: Transport,
}

/// The pages so far.
pub(crate) struct Listing {
    prefix: String,
    /// The key and the version after which the next page begins.
    markers: Option<(String, String)>,
    /// Their ids are in the order of S3: the newest first.
    files: BTreeMap<String, Versions>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Page {
    is_truncated: bool,
    #[serde(default)]
    next_key_marker: String,
    #[serde(default)]
    next_version_id_marker: String,
    #[serde(default)]
    version: Vec<Item>,
    #[serde(default)]
    delete_marker: Vec<Item>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Item {
    key: String,
    version_id: String,
    is_latest: bool,
}

impl VersionLister {
    pub async fn next_page(&self, listing: &Listing) -> Result<Page, Failure> {
        let mut query = vec![("versions", ""), ("prefix", listing.prefix.as_str())];
        if let Some((key, version)) = &listing.markers {
            query.push(("key-marker", key.as_str()));
            query.extend((!version.is_empty()).then_some(("version-id-marker", version.as_str())));
        }
        let options = SignedUrlOptions::default().with_query(query);
        let url =
            self.signer.signed_url_opts(Method::GET, &Path::default(), SIGNATURE_TIME, &options).await?;
        let request = Request::get(url.as_str()).body(HttpRequestBody::empty());
        let request =
            request.map_err(|_| Failure::Unreadable("a marker makes the URL invalid".to_owned()))?;
        let answer = self.transport.call(request).await.map_err(|error| Failure::of_transport(&error))?;
        let status = answer.status();
        let body = answer.into_body().bytes().await.map_err(|error| Failure::of_transport(&error))?;
        let body = String::from_utf8_lossy(&body);
        if !status.is_success() {
            return Err(Failure::of_answer(status, &body));
        }
        quick_xml::de::from_str(&body).map_err(|error| Failure::Unreadable(error.to_string()))
    }
}

impl Listing {
    pub fn new(prefix: String) -> Listing {
        Listing { prefix, markers: None, files: BTreeMap::new() }
    }

    /// Returns whether another page follows.
    pub fn add(&mut self, page: Page) -> Result<bool, Failure> {
        for item in page.version {
            if let Some(file) = self.file(&item.key) {
                file.ids.push(Some(item.version_id).filter(|id| id != NULL));
            }
        }
        for item in page.delete_marker {
            if let Some(file) = self.file(&item.key) {
                file.is_deleted |= item.is_latest;
            }
        }
        let markers = Some((page.next_key_marker, page.next_version_id_marker));
        if page.is_truncated && markers == self.markers {
            return Err(Failure::Unreadable("the listing does not advance".to_owned()));
        }
        self.markers = markers;
        Ok(page.is_truncated)
    }

    pub fn into_files(mut self) -> Vec<Versions> {
        self.files.values_mut().for_each(|file| file.ids.reverse());
        self.files.into_values().collect()
    }

    fn file(&mut self, key: &str) -> Option<&mut Versions> {
        let name = key.strip_prefix(&self.prefix).filter(|name| check_name(name).is_ok())?;
        let new = || Versions { name: name.to_owned(), ids: Vec::new(), is_deleted: false };
        Some(self.files.entry(name.to_owned()).or_insert_with(new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_versions_of_a_file_may_span_pages() {
        let item = |kind: &str, key: &str, id: &str, is_latest: bool| {
            format!(
                "<{kind}><Key>{key}</Key><VersionId>{id}</VersionId><IsLatest>{is_latest}</IsLatest></{kind}>"
            )
        };
        let first = item("Version", "top/a", "3", true)
            + &item("DeleteMarker", "top/a", "x", false)
            + &item("Version", "top/a", "2", false)
            + "<IsTruncated>true</IsTruncated><NextKeyMarker>top/a</NextKeyMarker>";
        let second = item("Version", "top/a", "null", false)
            + &item("DeleteMarker", "top/b", "y", true)
            + &item("Version", "top/b", "1", false)
            + "<IsTruncated>false</IsTruncated><NextVersionIdMarker/>";
        let mut listing = Listing::new("top/".to_owned());
        for (page, has_next) in [(first, true), (second, false)] {
            let page = quick_xml::de::from_str(&format!("<ListVersionsResult>{page}</ListVersionsResult>"));
            assert_eq!(listing.add(page.unwrap()).ok(), Some(has_next));
        }
        let id = |id: &str| Some(id.to_owned());
        assert_eq!(
            listing.into_files(),
            [
                Versions { name: "a".to_owned(), ids: vec![None, id("2"), id("3")], is_deleted: false },
                Versions { name: "b".to_owned(), ids: vec![id("1")], is_deleted: true },
            ]
        );
    }
}
